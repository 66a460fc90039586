//! Words the remedies in the library's errors for the command line.

/// The calls of Rust that errors name, and the options that do the same.
const OPTIONS: &[(&str, &str)] = &[
    ("`Import::decimal_comma`", "--decimal-comma"),
    ("`InputFormat::Yaml`", "--format yaml"),
    ("`InputFormat::Toml`", "--format toml"),
    ("`InputFormat::Env`", "--format env"),
    ("`InputFormat::Properties`", "--format properties"),
    ("`Import::header_line`", "--header-line N"),
    ("`Import::keep_tags`", "--keep-tags"),
    ("`Export::key`", "--key FIELD"),
    ("`Import::column_type`", "--types"),
    ("`NodeBuilder::access_file`", "--access FILE"),
    ("`NodeBuilder::allow`", "`--allow KEY`"),
    ("`NodeBuilder::allow_any`", "`--allow any`"),
    ("`NodeBuilder::listen`", "--listen"),
];

pub(crate) fn with_options(message: String) -> String {
    OPTIONS.iter().fold(message, |message, (call, option)| {
        message.replace(call, option)
    })
}
