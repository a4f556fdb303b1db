//! Symbolic links. A package keeps one as a file of a media type of its own, whose bytes are the target.
//!
//! A target that leads out of the package is kept like any other, but is never made a link again: unpacked on another machine it would lead
//! to a file there.

use super::relative_path::RelativePath;

/// The media type of a symbolic link, by the name that desktops give it (freedesktop.org, shared MIME database).
pub const SYMBOLIC_LINK: &str = "inode/symlink";

/// The most bytes of a target that any usual system takes: those of `PATH_MAX` without the zero at the end.
pub const LINK_TARGET_BYTES_MAX: usize = 4_095;

/// The target of a link at a path of a package, where it stays inside the package; `None` where it does not, or is no path.
///
/// `..` may stand at the beginning only. There it leaves folders, which no file of the package can be. After a name it could leave the
/// target of another link, which may be anywhere in the package, and so lead out of it.
pub fn link_target<'a>(path: &RelativePath, bytes: &'a [u8]) -> Option<&'a str> {
    let target = std::str::from_utf8(bytes).ok()?;
    let is_plain = !target.contains(|character: char| character.is_control() || character == '\\');
    if !is_plain || target.is_empty() || target.starts_with('/') || target.len() > LINK_TARGET_BYTES_MAX {
        return None;
    }
    let mut folders = path.as_str().matches('/').count();
    let mut has_name = false;
    for part in target.split('/') {
        match part {
            "" | "." => {}
            ".." if has_name || folders == 0 => return None,
            ".." => folders -= 1,
            _ => has_name = true,
        }
    }
    Some(target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_stays_inside_its_package() {
        let stays = |path: &str, target: &str| {
            link_target(&RelativePath::parse(path).unwrap(), target.as_bytes()) == Some(target)
        };
        for (path, target) in [
            ("current", "releases/7"),
            ("current", "."),
            ("lib/libz.so", "libz.so.1"),
            ("lib/libz.so", "../lib64//libz.so.1"),
            ("a/b/c", "./../../d"),
            ("a", "..b/..."),
        ] {
            assert!(stays(path, target), "{path} -> {target}");
        }
        for (path, target) in [
            ("a", ""),
            ("a", "/etc/passwd"),
            ("a", ".."),
            ("a/b", "../../c"),
            ("a/b", "c/../../../d"),
            // Where `c` is a link to the package's folder, this is beside it.
            ("a/b", "c/../d"),
            ("a", "b\\..\\..\\c"),
            ("a", "b\0"),
            ("a", "b\nc"),
        ] {
            assert!(!stays(path, target), "{path} -> {target}");
        }
        assert_eq!(link_target(&RelativePath::parse("a").unwrap(), &[0xff]), None);
        assert!(!stays("a", &"b".repeat(LINK_TARGET_BYTES_MAX + 1)));
    }
}
