; Adds $INSTDIR to the user's PATH, and removes it again.
;
; An NSIS string holds 1,023 characters, and ReadRegStr returns nothing for a longer value. The PATH therefore never
; goes through a string: it is edited in a buffer. Any unexpected result leaves it unchanged.

!include LogicLib.nsh
!include WinMessages.nsh

; Parts of Windows cut off or ignore a PATH with more characters, so the installer does not grow one beyond this.
!define PATH_CHARS_MAX 4095
; The largest environment variable, and a buffer with room for it, one more entry and the separators.
!define VALUE_BYTES_MAX 65536
!define BUFFER_BYTES 70000

!define CURRENT_USER 0xFFFFFFFF80000001
!define QUERY_AND_SET 3
!define TYPE_STRING 1
!define TYPE_EXPAND_STRING 2
!define NOT_FOUND 2

Var PathKey
Var PathType
; Holds ";PATH;", so that every entry is between two semicolons.
Var PathBuffer
; The address of the PATH itself, one character into the buffer.
Var PathText

; Sets $0 to 0 if the PATH was read. A missing PATH counts as empty.
!macro OpenPath
    System::Call 'kernel32::GlobalAlloc(i 0x40, p ${BUFFER_BYTES}) p .s' ; Zeroed, so the text is always terminated.
    Pop $PathBuffer
    IntPtrOp $PathText $PathBuffer + 2
    StrCpy $PathKey 0
    StrCpy $0 1
    ${If} $PathBuffer P<> 0
        System::Call 'advapi32::RegCreateKeyExW(p ${CURRENT_USER}, w "Environment", i 0, p 0, i 0, i ${QUERY_AND_SET}, \
            p 0, *p 0 s, p 0) i .r0'
        Pop $PathKey
    ${EndIf}
    ${If} $0 == 0
        System::Call 'advapi32::RegQueryValueExW(p $PathKey, w "Path", p 0, *i 0 s, p $PathText, *i ${VALUE_BYTES_MAX}) i .r0'
        Pop $PathType
        ${If} $0 == ${NOT_FOUND}
            StrCpy $PathType ${TYPE_EXPAND_STRING}
            StrCpy $0 0
        ${ElseIf} $PathType != ${TYPE_STRING}
        ${AndIf} $PathType != ${TYPE_EXPAND_STRING}
            StrCpy $0 1
        ${EndIf}
    ${EndIf}
    ${If} $0 == 0
        System::Call '*$PathBuffer(&i2 59)' ; A semicolon.
        System::Call 'kernel32::lstrcatW(p $PathBuffer, w ";")'
    ${EndIf}
!macroend

; Sets $1 to the address of ";$INSTDIR;" in the buffer, or to 0.
!macro FindEntry
    StrCpy $1 ";$INSTDIR;"
    System::Call 'shlwapi::StrStrIW(p $PathBuffer, w r1) p .r1'
!macroend

; Writes the buffer back without its outer semicolons, and tells Explorer.
!macro SavePath
    System::Call 'kernel32::lstrlenW(p $PathText) i .r1'
    ${If} $1 <= 1
        DeleteRegValue HKCU Environment Path
    ${Else}
        IntOp $1 $1 * 2
        IntPtrOp $2 $PathBuffer + $1
        System::Call '*$2(&i2 0)'
        System::Call 'advapi32::RegSetValueExW(p $PathKey, w "Path", i 0, i $PathType, p $PathText, i r1)'
    ${EndIf}
    SendMessage ${HWND_BROADCAST} ${WM_SETTINGCHANGE} 0 "STR:Environment" /TIMEOUT=2000
!macroend

!macro ClosePath
    System::Call 'advapi32::RegCloseKey(p $PathKey)'
    System::Call 'kernel32::GlobalFree(p $PathBuffer)'
!macroend

Function AddToPath
    !insertmacro OpenPath
    ${If} $0 == 0
        !insertmacro FindEntry
        ${If} $1 P= 0
            ; An empty PATH, or one that ends in a semicolon, leaves ";;" at the end. Keep that final semicolon last.
            System::Call 'kernel32::lstrlenW(p $PathText) i .r2'
            IntOp $3 $2 * 2
            IntPtrOp $3 $PathBuffer + $3
            IntPtrOp $4 $3 - 2
            System::Call '*$4(&i2 .r4)'
            StrCpy $1 "$INSTDIR;"
            ${If} $4 = 59
                System::Call '*$3(&i2 0)'
                ${IfThen} $2 > 1 ${|} StrCpy $1 "$INSTDIR;;" ${|}
            ${EndIf}
            System::Call 'kernel32::lstrcatW(p $PathBuffer, w r1)'
            StrLen $1 $INSTDIR
            IntOp $2 $2 + $1
            ${If} $2 <= ${PATH_CHARS_MAX}
                !insertmacro SavePath
            ${Else}
                StrCpy $0 1
            ${EndIf}
        ${EndIf}
    ${EndIf}
    ${If} $0 != 0
        DetailPrint "PATH is too long or unreadable, and was not changed. To use hf in a terminal, add $INSTDIR to it."
    ${EndIf}
    !insertmacro ClosePath
FunctionEnd

Function un.RemoveFromPath
    !insertmacro OpenPath
    ${If} $0 == 0
        !insertmacro FindEntry
        ${If} $1 P<> 0
            ; Move what follows ";$INSTDIR", with its terminator, over the entry.
            StrLen $2 ";$INSTDIR"
            IntOp $2 $2 * 2
            IntPtrOp $2 $1 + $2
            System::Call 'kernel32::lstrlenW(p r2) i .r3'
            IntOp $3 $3 + 1
            IntOp $3 $3 * 2
            System::Call 'kernel32::RtlMoveMemory(p r1, p r2, p r3)'
            !insertmacro SavePath
        ${EndIf}
    ${EndIf}
    !insertmacro ClosePath
FunctionEnd
