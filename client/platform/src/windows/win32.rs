//! Safe wrappers for the Win32 calls that the standard library lacks. All `unsafe` code for Windows is here.
#![expect(unsafe_code, reason = "foreign functions")]

use std::{
    ffi::OsStr,
    fs::File,
    io,
    os::windows::{
        ffi::OsStrExt,
        io::{AsRawHandle, FromRawHandle},
    },
    path::Path,
    ptr::{null, null_mut},
};
use windows_sys::Win32::{
    Foundation::{HANDLE_FLAG_INHERIT, INVALID_HANDLE_VALUE, SetHandleInformation},
    Security::{DACL_SECURITY_INFORMATION, GetFileSecurityW, SetFileSecurityW},
    Storage::FileSystem::{
        BY_HANDLE_FILE_INFORMATION, FILE_ATTRIBUTE_TAG_INFO, FILE_BASIC_INFO, FileAttributeTagInfo,
        FileBasicInfo, GetDiskFreeSpaceExW, GetDriveTypeW, GetFileInformationByHandle,
        GetFileInformationByHandleEx, GetVolumeInformationByHandleW, MOVEFILE_WRITE_THROUGH, MoveFileExW,
        ReOpenFile, SetFileAttributesW,
    },
    System::{
        Console::{GetStdHandle, STD_ERROR_HANDLE, STD_INPUT_HANDLE, STD_OUTPUT_HANDLE},
        SystemInformation::{GlobalMemoryStatusEx, MEMORYSTATUSEX},
    },
    UI::{Shell::ShellExecuteW, WindowsAndMessaging::SW_SHOWNORMAL},
};

/// From `GetDriveTypeW`.
const DRIVE_REMOTE: u32 = 4;

fn wide(text: impl AsRef<OsStr>) -> Vec<u16> {
    text.as_ref().encode_wide().chain([0]).collect()
}

fn check(succeeded: i32) -> io::Result<()> {
    if succeeded == 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// The id, size and attributes of an open file, and its times.
pub fn information(file: &File) -> io::Result<(BY_HANDLE_FILE_INFORMATION, FILE_BASIC_INFO)> {
    let (mut identity, mut times) = (BY_HANDLE_FILE_INFORMATION::default(), FILE_BASIC_INFO::default());
    // SAFETY: the handle is open, and each buffer has the type and size that its call expects.
    unsafe {
        check(GetFileInformationByHandle(file.as_raw_handle(), &raw mut identity))?;
        let size = size_of_val(&times) as u32;
        check(GetFileInformationByHandleEx(
            file.as_raw_handle(),
            FileBasicInfo,
            (&raw mut times).cast(),
            size,
        ))?;
    }
    Ok((identity, times))
}

pub fn reparse_tag(file: &File) -> io::Result<u32> {
    let mut found = FILE_ATTRIBUTE_TAG_INFO::default();
    let size = size_of_val(&found) as u32;
    // SAFETY: the handle is open, and the buffer has the type and size of the information class.
    check(unsafe {
        GetFileInformationByHandleEx(
            file.as_raw_handle(),
            FileAttributeTagInfo,
            (&raw mut found).cast(),
            size,
        )
    })?;
    Ok(found.ReparseTag)
}

/// The name of an open file's file system, such as NTFS.
pub fn file_system(file: &File) -> io::Result<String> {
    let mut name = [0u16; 64];
    let (handle, length) = (file.as_raw_handle(), name.len() as u32);
    // SAFETY: the handle is open, the optional outputs are null, and the buffer has `length` units.
    check(unsafe {
        GetVolumeInformationByHandleW(
            handle,
            null_mut(),
            0,
            null_mut(),
            null_mut(),
            null_mut(),
            name.as_mut_ptr(),
            length,
        )
    })?;
    Ok(String::from_utf16_lossy(name.split(|unit| *unit == 0).next().unwrap_or_default()))
}

/// Opens an open file again, with other rights and sharing.
pub fn reopen(file: &File, access: u32, sharing: u32) -> io::Result<File> {
    // SAFETY: the handle is open.
    let handle = unsafe { ReOpenFile(file.as_raw_handle(), access, sharing, 0) };
    if handle == INVALID_HANDLE_VALUE {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the handle is new and valid, and nothing else owns it.
    Ok(unsafe { File::from_raw_handle(handle) })
}

/// Renames, and fails if the new name exists.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    // SAFETY: both strings end with a zero and outlive the call.
    check(unsafe { MoveFileExW(wide(from).as_ptr(), wide(to).as_ptr(), MOVEFILE_WRITE_THROUGH) })
}

pub fn set_attributes(path: &Path, attributes: u32) -> io::Result<()> {
    // SAFETY: the string ends with a zero and outlives the call.
    check(unsafe { SetFileAttributesW(wide(path).as_ptr(), attributes) })
}

/// Gives a file the access control list of another.
pub fn copy_access_list(from: &Path, to: &Path) -> io::Result<()> {
    // An access control list has at most 64 KiB. The descriptor must be aligned to four bytes.
    let (mut descriptor, mut needed) = (vec![0u32; 17 << 10], 0);
    let size = size_of_val(descriptor.as_slice()) as u32;
    let descriptor = descriptor.as_mut_ptr().cast();
    // SAFETY: the strings end with a zero, the buffer has `size` bytes, and the first call fills it for the second.
    unsafe {
        check(GetFileSecurityW(
            wide(from).as_ptr(),
            DACL_SECURITY_INFORMATION,
            descriptor,
            size,
            &raw mut needed,
        ))?;
        check(SetFileSecurityW(wide(to).as_ptr(), DACL_SECURITY_INFORMATION, descriptor))
    }
}

/// The bytes that this user can still write to a directory's volume.
pub fn free_bytes(directory: &Path) -> io::Result<u64> {
    let (path, mut free) = (wide(directory.join("")), 0);
    // SAFETY: the string ends with a zero, and the other outputs are optional.
    check(unsafe { GetDiskFreeSpaceExW(path.as_ptr(), &raw mut free, null_mut(), null_mut()) })?;
    Ok(free)
}

pub fn is_network_drive(root: &Path) -> bool {
    // SAFETY: the string ends with a zero and outlives the call.
    unsafe { GetDriveTypeW(wide(root).as_ptr()) == DRIVE_REMOTE }
}

pub fn memory_bytes() -> Option<u64> {
    let mut status = MEMORYSTATUSEX { dwLength: size_of::<MEMORYSTATUSEX>() as u32, ..Default::default() };
    // SAFETY: the structure states its own size.
    check(unsafe { GlobalMemoryStatusEx(&raw mut status) }).ok()?;
    Some(status.ullTotalPhys)
}

/// Keeps child processes from inheriting this process's standard streams, unless they are passed explicitly.
pub fn hide_standard_streams() {
    for stream in [STD_INPUT_HANDLE, STD_OUTPUT_HANDLE, STD_ERROR_HANDLE] {
        // SAFETY: the calls take integers, and fail on an invalid handle.
        unsafe { SetHandleInformation(GetStdHandle(stream), HANDLE_FLAG_INHERIT, 0) };
    }
}

/// Opens a folder or a web page with the user's default program.
///
/// # Errors
/// If there is none.
pub fn open(target: &OsStr) -> io::Result<()> {
    // SAFETY: the strings end with a zero and outlive the call, and the null arguments are optional.
    let result = unsafe {
        ShellExecuteW(null_mut(), wide("open").as_ptr(), wide(target).as_ptr(), null(), null(), SW_SHOWNORMAL)
    };
    // Values up to 32 are error codes.
    if result.addr() > 32 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
