//! Finds the JavaScript client, which the inspector includes.

fn main() {
    // These files are symbolic links in a checkout, and copies in a package. Git for Windows writes a link as its target's path.
    let is_path = std::fs::read("page/client/index.js").is_ok_and(|text| text.starts_with(b"../"));
    let folder = if is_path {
        "../../clients/js/src"
    } else {
        "page/client"
    };
    println!("cargo::rustc-env=DHLRS_CLIENT_FOLDER={folder}");
    println!("cargo::rerun-if-changed=page/client/index.js");
}
