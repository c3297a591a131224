; The Holdfast menu on files and folders in Explorer. Its labels are those of deploy/desktop/nautilus/holdfast_actions.py.

!define CLASSES "Software\Classes"
!define MENU "Holdfast.Menu"
!define PRIMARY_LANGUAGE_GERMAN 7

; Explorer sorts the entries by their keys. $0 is the user's primary language.
!macro MenuEntry position action english german
    StrCpy $1 "${CLASSES}\${MENU}\shell\${position}-${action}"
    ${If} $0 = ${PRIMARY_LANGUAGE_GERMAN}
        WriteRegStr HKCU $1 MUIVerb "${german}"
    ${Else}
        WriteRegStr HKCU $1 MUIVerb "${english}"
    ${EndIf}
    WriteRegStr HKCU $1 MultiSelectModel Single
    WriteRegStr HKCU "$1\command" "" '"$INSTDIR\hf.exe" action ${action} -- "%1"'
!macroend

!macro MenuFor class
    StrCpy $1 "${CLASSES}\${class}\shell\Holdfast"
    WriteRegStr HKCU $1 MUIVerb Holdfast
    WriteRegStr HKCU $1 Icon "$INSTDIR\hf.ico"
    WriteRegStr HKCU $1 MultiSelectModel Single
    WriteRegStr HKCU $1 ExtendedSubCommandsKey "${MENU}"
!macroend

Function AddExplorerMenu
    ; An earlier version may have had other entries.
    DeleteRegKey HKCU "${CLASSES}\${MENU}"
    System::Call "kernel32::GetUserDefaultUILanguage() i .r0"
    IntOp $0 $0 & 0x3FF
    !insertmacro MenuEntry 1 copy-link "Copy public link" "Öffentlichen Link kopieren"
    !insertmacro MenuEntry 2 share "Share…" "Teilen…"
    !insertmacro MenuEntry 3 versions "Versions…" "Versionen…"
    !insertmacro MenuEntry 4 open "Open in browser" "Im Browser öffnen"
    !insertmacro MenuEntry 5 resolve "Resolve conflict…" "Konflikt lösen…"
    !insertmacro MenuFor *
    !insertmacro MenuFor Directory
FunctionEnd

Function un.RemoveExplorerMenu
    DeleteRegKey HKCU "${CLASSES}\*\shell\Holdfast"
    DeleteRegKey HKCU "${CLASSES}\Directory\shell\Holdfast"
    DeleteRegKey HKCU "${CLASSES}\${MENU}"
FunctionEnd
