//! Files that the console writes.

use std::os::unix::fs::PermissionsExt as _;

use console::effect::ExportFile;
use unstuck::shell::export::write_files_to_folder;

fn file(name: &str) -> ExportFile {
    ExportFile {
        name: name.to_owned(),
        text: "words".to_owned(),
    }
}

#[test]
fn what_is_there_is_never_touched() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a.md"), "mine").expect("a file");
    std::os::unix::fs::symlink("/nowhere", folder.path().join("a-2.md")).expect("a link");
    let output = write_files_to_folder(folder.path(), &[file("a.md"), file("b.csv")]).unwrap();
    assert!(output.contains("a-3.md, b.csv"), "{output}");
    assert_eq!(
        std::fs::read_to_string(folder.path().join("a.md")).expect("a file"),
        "mine"
    );
    let mode = std::fs::metadata(folder.path().join("a-3.md"))
        .expect("a file")
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn a_name_with_a_folder_in_it_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    for name in ["../a.md", "/tmp/a.md", "b/c.md", ".."] {
        let output = write_files_to_folder(folder.path(), &[file(name)]).unwrap_err();
        assert!(output.starts_with("Nothing was written"), "{output}");
    }
}
