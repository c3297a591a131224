; Installs hf for the current user, without administrator rights. Build it with `deploy/cross.sh installer`,
; which defines VERSION, NUMERIC_VERSION, HF_EXE and OUTPUT. The option /S installs or uninstalls silently.

Target amd64-unicode
RequestExecutionLevel user
ManifestDPIAware true
SetCompressor /SOLID lzma

Name "Holdfast"
BrandingText "Holdfast ${VERSION}"
OutFile "${OUTPUT}"
InstallDir "$LOCALAPPDATA\Programs\Holdfast"

VIProductVersion "${NUMERIC_VERSION}"
VIAddVersionKey ProductName "Holdfast"
VIAddVersionKey ProductVersion "${VERSION}"
VIAddVersionKey FileVersion "${VERSION}"
VIAddVersionKey FileDescription "Holdfast installer"
VIAddVersionKey LegalCopyright "Apache-2.0"

!define UNINSTALL_KEY "Software\Microsoft\Windows\CurrentVersion\Uninstall\Holdfast"
!define RUN_KEY "Software\Microsoft\Windows\CurrentVersion\Run"
!define SHORTCUT "$SMPROGRAMS\Holdfast.lnk"

!include FileFunc.nsh
!include LogicLib.nsh
!include MUI2.nsh
!include /CHARSET=UTF8 explorer-menu.nsh
!include user-path.nsh

!define MUI_ICON hf.ico
!define MUI_UNICON hf.ico
!define MUI_WELCOMEPAGE_TEXT "Holdfast keeps folders on this computer in sync with your Holdfast server.$\n$\n\
    It is installed for you only, and needs no administrator rights."
!define MUI_FINISHPAGE_RUN
!define MUI_FINISHPAGE_RUN_TEXT "Start Holdfast"
!define MUI_FINISHPAGE_RUN_FUNCTION StartTray
!define MUI_UNCONFIRMPAGE_TEXT_TOP "Holdfast will stop syncing and be removed. Your files and settings stay on this computer."

!insertmacro MUI_PAGE_WELCOME
!insertmacro MUI_PAGE_INSTFILES
!insertmacro MUI_PAGE_FINISH
!insertmacro MUI_UNPAGE_CONFIRM
!insertmacro MUI_UNPAGE_INSTFILES
!insertmacro MUI_LANGUAGE English

Var WasRunning

; Runs the installed hf without a console window, and ignores its result.
!macro Hf arguments
    nsExec::Exec /TIMEOUT=60000 '"$INSTDIR\hf.exe" ${arguments}'
    Pop $0
!macroend

; Stops hf and deletes hf.exe. Asks the user if another hf command still runs after ten seconds.
!macro RemoveProgram
remove_program:
    ${If} ${FileExists} "$INSTDIR\hf.exe"
        DetailPrint "Stopping Holdfast"
        !insertmacro Hf "tray --quit"
        !insertmacro Hf "daemon stop"
        SetDetailsPrint none
        ${For} $1 1 40
            Delete "$INSTDIR\hf.exe"
            ${IfNot} ${FileExists} "$INSTDIR\hf.exe"
                ${Break}
            ${EndIf}
            Sleep 250
        ${Next}
        SetDetailsPrint both
    ${EndIf}
    ${If} ${FileExists} "$INSTDIR\hf.exe"
        MessageBox MB_RETRYCANCEL|MB_ICONEXCLAMATION "An hf command is still running. Close it, then click Retry." \
            /SD IDCANCEL IDRETRY remove_program
        SetErrorLevel 2
        Abort "hf.exe is in use."
    ${EndIf}
!macroend

Function StartTray
    ExecShell open "$INSTDIR\hf.exe" "tray --detach" SW_HIDE
FunctionEnd

Section
    SetOutPath "$INSTDIR"
    ; Unpack first, so that a full disk leaves the installed version working.
    File /oname=hf.exe.new "${HF_EXE}"
    File hf.ico
    File /oname=LICENSE.txt ../../LICENSE

    ; Windows refuses to open a running program for writing.
    ${If} ${FileExists} "$INSTDIR\hf.exe"
        ClearErrors
        FileOpen $0 "$INSTDIR\hf.exe" a
        ${If} ${Errors}
            StrCpy $WasRunning 1
        ${Else}
            FileClose $0
        ${EndIf}
    ${EndIf}
    !insertmacro RemoveProgram
    ClearErrors
    Rename "$INSTDIR\hf.exe.new" "$INSTDIR\hf.exe"
    ${If} ${Errors}
        SetErrorLevel 2
        Abort "Could not write $INSTDIR\hf.exe."
    ${EndIf}

    WriteUninstaller "$INSTDIR\uninstall.exe"
    CreateShortcut "${SHORTCUT}" "$INSTDIR\hf.exe" "tray --detach" "$INSTDIR\hf.ico" 0 SW_SHOWMINIMIZED "" \
        "Sync folders with Holdfast"
    Call AddToPath
    Call AddExplorerMenu

    WriteRegStr HKCU "${UNINSTALL_KEY}" DisplayName "Holdfast"
    WriteRegStr HKCU "${UNINSTALL_KEY}" DisplayVersion "${VERSION}"
    WriteRegStr HKCU "${UNINSTALL_KEY}" DisplayIcon "$INSTDIR\hf.ico"
    WriteRegStr HKCU "${UNINSTALL_KEY}" Publisher "Holdfast"
    WriteRegStr HKCU "${UNINSTALL_KEY}" InstallLocation "$INSTDIR"
    WriteRegStr HKCU "${UNINSTALL_KEY}" UninstallString '"$INSTDIR\uninstall.exe"'
    WriteRegStr HKCU "${UNINSTALL_KEY}" QuietUninstallString '"$INSTDIR\uninstall.exe" /S'
    WriteRegDWORD HKCU "${UNINSTALL_KEY}" NoModify 1
    WriteRegDWORD HKCU "${UNINSTALL_KEY}" NoRepair 1
    ${GetSize} "$INSTDIR" /S=0K $0 $1 $2
    WriteRegDWORD HKCU "${UNINSTALL_KEY}" EstimatedSize $0

    ; A silent upgrade has no finish page, and must not leave syncing stopped until the next login.
    ${If} ${Silent}
    ${AndIf} $WasRunning == 1
        !insertmacro Hf "daemon start"
        ReadRegStr $0 HKCU "${RUN_KEY}" Holdfast
        ${If} $0 != ""
            Call StartTray
        ${EndIf}
    ${EndIf}
SectionEnd

; Only the installer's own files are deleted. Synced folders and the state in %LOCALAPPDATA%\hf stay.
Section Uninstall
    !insertmacro Hf "autostart disable"
    !insertmacro RemoveProgram
    Call un.RemoveFromPath
    Call un.RemoveExplorerMenu
    Delete "${SHORTCUT}"
    Delete "$INSTDIR\hf.exe.new"
    Delete "$INSTDIR\hf.ico"
    Delete "$INSTDIR\LICENSE.txt"
    Delete "$INSTDIR\uninstall.exe"
    RMDir "$INSTDIR"
    DeleteRegKey HKCU "${UNINSTALL_KEY}"
SectionEnd
