//! Generates the Rust code of raft-rs's messages, with the calls that the build script of `raft-proto` makes.
//!
//! The published `protobuf-build` runs `protoc`. It ships none for Apple silicon, and refuses the versions that can be
//! installed there. This crate parses the definitions in Rust, so the build is the same on every host.
//!
//! Invariant: a message with an unknown value of an enum does not parse.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use protobuf_codegen_pure::Codegen;

/// What generated code calls to read an enum. After an unknown value it leaves the field at its default, so an entry of a
/// newer kind would pass for an ordinary entry.
const LENIENT_READER: &str = "::protobuf::rt::read_proto3_enum_with_unknown_fields_into(";

/// The reader that takes its place, with the same arguments.
const STRICT_READER: &str = "
fn read_known_enum<E: ::protobuf::ProtobufEnum>(
    wire_type: ::protobuf::wire_format::WireType,
    input: &mut ::protobuf::CodedInputStream<'_>,
    field: &mut E,
    _field_number: u32,
    _unknown_fields: &mut ::protobuf::UnknownFields,
) -> ::protobuf::ProtobufResult<()> {
    if wire_type != ::protobuf::wire_format::WireTypeVarint {
        return Err(::protobuf::rt::unexpected_wire_type(wire_type));
    }
    *field = input.read_enum()?;
    Ok(())
}
";

/// Says which definitions to generate code for.
#[derive(Default)]
pub struct Builder {
    definitions_folder: PathBuf,
    includes: Vec<PathBuf>,
}

impl Builder {
    /// Returns a builder without definitions.
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes every file in `folder` as a definition.
    pub fn search_dir_for_protos(&mut self, folder: &str) -> &mut Self {
        self.definitions_folder = folder.into();
        self
    }

    /// Names the folders in which imports are looked up.
    pub fn includes(&mut self, folders: &[String]) -> &mut Self {
        self.includes = folders.iter().map(PathBuf::from).collect();
        self
    }

    /// Does nothing, because the parser has Google's definitions built in.
    pub fn include_google_protos(&mut self) -> &mut Self {
        self
    }

    /// Writes `$OUT_DIR/protos/mod.rs`, and a module for each definition beside it.
    ///
    /// # Panics
    /// If a definition is invalid, or a file cannot be read or written. That fails the build.
    pub fn generate(&self) {
        let out_dir = env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR for a build script");
        if let Err(error) = self.write_modules(&Path::new(&out_dir).join("protos")) {
            panic!("could not generate code for {}: {error}", self.definitions_folder.display());
        }
    }

    fn write_modules(&self, folder: &Path) -> io::Result<()> {
        let mut definitions = Vec::new();
        for entry in fs::read_dir(&self.definitions_folder)? {
            definitions.push(entry?.path());
        }
        definitions.sort();

        fs::create_dir_all(folder)?;
        Codegen::new().out_dir(folder).includes(&self.includes).inputs(&definitions).run()?;

        let mut parent_module = String::from(STRICT_READER);
        for definition in &definitions {
            let name = definition.file_stem().unwrap_or_default().to_string_lossy();
            let module = folder.join(format!("{name}.rs"));
            let code = fs::read_to_string(&module)?;
            fs::write(&module, code.replace(LENIENT_READER, "super::read_known_enum("))?;
            parent_module += &format!("pub mod {name};\n");
        }
        fs::write(folder.join("mod.rs"), parent_module)
    }
}
