//! `dhlrs-bindgen MODULE FOLDER` writes `engine.js` and `engine_bg.wasm` into the directory.

#![forbid(unsafe_code)]

use std::{env, error::Error, path::PathBuf};

use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments = Vec::from_iter(env::args_os().skip(1).map(PathBuf::from));
    let [module, folder] = &arguments[..] else {
        return Err("usage: dhlrs-bindgen MODULE FOLDER".into());
    };
    Bindgen::new()
        .input_path(module)
        .out_name("engine")
        .web(true)?
        .omit_default_module_path(false)
        .remove_name_section(true)
        .generate(folder)?;
    Ok(())
}
