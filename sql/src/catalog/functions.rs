//! The functions that describe objects, and name lookup for the `reg*` types. All return null for a missing object.

use super::SystemCatalog;
use super::objects::{INFORMATION_SCHEMA, Kind, NAMESPACES, PG_CATALOG, PUBLIC, Relation, Rule, USER_OID};
use super::pg_catalog::procedures;
use crate::tables::{SCHEMA, quote};
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;
use vivarium_sql_engine::Type::{self, Bool, Int4, Int8, Name, Oid, RegClass, Text};
use vivarium_sql_engine::{Column, Error, Result, Returns, Signature, SqlState, Value, object_name, parse_type};

/// Longer than two quoted names with a dot between them.
const NAME_BYTES_MAX: usize = 2_000;

/// The number and the name of the only encoding.
const UTF8: (i64, &str) = (6, "UTF8");

type Overloads = &'static [&'static [Type]];

const OF_OID: Overloads = &[&[Oid]];
const OF_OID_PRETTY: Overloads = &[&[Oid], &[Oid, Bool]];
/// An optional user, an object and a privilege.
const PRIVILEGE: Overloads =
    &[&[Text, Text], &[Oid, Text], &[Text, Text, Text], &[Text, Oid, Text], &[Oid, Text, Text], &[Oid, Oid, Text]];
const COLUMN_PRIVILEGE: Overloads = &[
    &[Text, Text, Text],
    &[Oid, Text, Text],
    &[Oid, Int4, Text],
    &[Text, Text, Text, Text],
    &[Text, Oid, Text, Text],
    &[Text, Oid, Int4, Text],
    &[Oid, Oid, Int4, Text],
];

impl SystemCatalog {
    /// The overloads of a catalog function; empty for any other name.
    pub fn functions(name: &str) -> Vec<Signature> {
        let rows =
            |columns: &[(&str, Type)]| Returns::Rows(columns.iter().map(|(it, ty)| Column::new(*it, *ty)).collect());
        let (overloads, returns): (Overloads, _) = match name {
            "pg_partition_ancestors" => (&[&[RegClass]], rows(&[("relid", RegClass)])),
            "pg_get_keywords" => (&[&[]], rows(&[("word", Text), ("catcode", Type::Char), ("catdesc", Text)])),
            _ => match signature(name) {
                Some((overloads, ty)) => (overloads, Returns::Value(ty)),
                None => return Vec::new(),
            },
        };
        let signature = |it: &&[Type]| Signature { arguments: it.to_vec(), returns: returns.clone(), volatile: false };
        overloads.iter().map(signature).collect()
    }

    /// Calls one of [`SystemCatalog::functions`] that returns a value. The set-returning ones always return no rows.
    ///
    /// # Errors
    /// 42P01 or 42703 for an argument that names no table or column.
    pub fn call(&self, name: &str, arguments: &[Value]) -> Result<Value> {
        if arguments.iter().take(if name == "format_type" { 1 } else { usize::MAX }).any(Value::is_null) {
            return Ok(Value::Null);
        }
        let int = |at: usize| if let Some(Value::Int(int)) = arguments.get(at) { *int } else { -1 };
        let (objects, oid) = (self.objects(), u32::try_from(int(0)).unwrap_or(0));
        let relation = objects.relations.get(&oid);
        let attribute = || relation?.attribute(i16::try_from(int(1)).ok()?);
        let is_pretty = arguments.last() == Some(&Value::Bool(true));
        Ok(match name {
            "format_type" => self.format_type(oid, i32::try_from(int(1)).unwrap_or(-1)).into(),
            "pg_get_expr" => arguments[0].clone(),
            "pg_get_constraintdef" => self.constraint_definition(oid, is_pretty).into(),
            "pg_get_indexdef" if int(1) > 0 => attribute().map(|attribute| quote(&attribute.sql.name)).into(),
            "pg_get_indexdef" => {
                let schema = if is_pretty { String::new() } else { format!("{SCHEMA}.") };
                relation.and_then(|index| objects.index_definition(index, &schema)).into()
            }
            "pg_get_userbyid" if oid == USER_OID => self.session_user.name.as_str().into(),
            "pg_get_userbyid" => format!("unknown (OID={oid})").into(),
            "pg_get_serial_sequence" => self.serial_sequence(text(&arguments[0]), text(&arguments[1]))?.into(),
            "obj_description" => self.description(oid, arguments.get(1).map(text)).into(),
            "col_description" => attribute().and_then(|attribute| attribute.description.as_deref()).into(),
            "pg_table_is_visible" => relation.map(|relation| relation.namespace != INFORMATION_SCHEMA).into(),
            "getdatabaseencoding" => UTF8.1.into(),
            "pg_encoding_to_char" => if int(0) == UTF8.0 { UTF8.1 } else { "" }.into(),
            "pg_char_to_encoding" => {
                Value::Int(if text(&arguments[0]).eq_ignore_ascii_case(UTF8.1) { UTF8.0 } else { -1 })
            }
            "pg_my_temp_schema" => Value::Int(0),
            "pg_relation_is_publishable" | "pg_is_other_temp_schema" => false.into(),
            _ if name.starts_with("to_reg") => {
                signature(name).and_then(|(_, ty)| self.object_id(ty, text(&arguments[0])).ok()).into()
            }
            _ if name.starts_with("has_") => self.has_privilege(name, arguments)?.into(),
            _ if name.ends_with("_is_visible") || name == "pg_has_role" => true.into(),
            // Sizes are not known, and there are no views, functions, rules or triggers to describe.
            _ => Value::Null,
        })
    }

    /// Resolves `'name'::ty` to an OID.
    ///
    /// # Errors
    /// 42P01, 3F000 or 42704 if no object has that name, and 42602 if the name is invalid.
    pub fn object_id(&self, ty: Type, name: &str) -> Result<u32> {
        if let Some((found, _)) = parse_type(name).ok().filter(|_| ty == Type::RegType) {
            return Ok(found.oid());
        }
        let (objects, path) = (self.objects(), path(name)?);
        let (last, schemas) = path.split_last().ok_or_else(invalid_name)?;
        let searched = match schemas {
            [] => vec![PG_CATALOG, PUBLIC],
            [.., schema] => NAMESPACES.into_iter().filter(|namespace| namespace.name == schema).collect(),
        };
        let (found, code, what) = match ty {
            RegClass => (
                searched.iter().find_map(|it| Some(objects.relation_named(*it, last)?.oid)),
                SqlState::UNDEFINED_TABLE,
                "relation",
            ),
            Type::RegType => {
                let mut enums = objects.enums.iter().filter(|_| searched.contains(&PUBLIC));
                (
                    enums.find(|(_, at)| self.tables.enums[**at].name == *last).map(|(oid, _)| *oid),
                    SqlState::UNDEFINED_OBJECT,
                    "type",
                )
            }
            Type::RegNamespace => {
                (NAMESPACES.iter().find(|it| it.name == last).map(|it| it.oid), SqlState::INVALID_SCHEMA_NAME, "schema")
            }
            Type::RegRole => {
                ((*last == self.session_user.name).then_some(USER_OID), SqlState::UNDEFINED_OBJECT, "role")
            }
            Type::RegProc => (
                procedures().find(|(_, name)| name == last).map(|(oid, _)| oid),
                SqlState::UNDEFINED_FUNCTION,
                "function",
            ),
            _ => (None, SqlState::UNDEFINED_OBJECT, "object"),
        };
        found.ok_or_else(|| Error::new(code, format!("{what} \"{}\" does not exist", path.join("."))))
    }

    /// The text form of an OID of a `reg*` type.
    pub fn object_name(&self, ty: Type, oid: u32) -> Option<String> {
        match ty {
            RegClass => self.objects().relations.get(&oid).map(Relation::reference),
            Type::RegType => self.objects().enums.get(&oid).map(|at| quote(&self.tables.enums[*at].name)),
            Type::RegNamespace => NAMESPACES.iter().find(|it| it.oid == oid).map(|it| it.name.to_owned()),
            Type::RegRole => (oid == USER_OID).then(|| quote(&self.session_user.name)),
            Type::RegProc => procedures().find(|(each, _)| *each == oid).map(|(_, name)| name),
            _ => None,
        }
    }

    /// Whether the role has this privilege on at least some rows of a table.
    pub(super) fn allows(&self, relation: &Relation, privilege: &str) -> bool {
        let Kind::Table(at) = relation.kind else { return privilege == "SELECT" };
        let table = &self.tables.tables[at];
        match privilege {
            "SELECT" => true,
            "INSERT" => table.operations.create,
            "UPDATE" => table.operations.update && table.links.is_none(),
            "DELETE" | "TRUNCATE" => table.operations.delete,
            _ => self.session_user.is_admin,
        }
    }

    fn has_privilege(&self, function: &str, arguments: &[Value]) -> Result<Option<bool>> {
        let (privileges, before) = arguments.split_last().expect("every overload ends with the privileges");
        let privileges = text(privileges).to_ascii_uppercase();
        let mut privileges = privileges.split(',').map(str::trim);
        let object = match (function, before) {
            ("has_column_privilege", [.., object, _])
            | ("has_table_privilege" | "has_any_column_privilege", [.., object]) => object,
            _ => {
                return Ok(Some(self.session_user.is_admin || privileges.any(|it| ["USAGE", "CONNECT"].contains(&it))));
            }
        };
        let oid = if let Value::Int(oid) = object {
            u32::try_from(*oid).unwrap_or(0)
        } else {
            self.object_id(RegClass, text(object))?
        };
        Ok(self.objects().relations.get(&oid).map(|relation| privileges.any(|it| self.allows(relation, it))))
    }

    fn format_type(&self, oid: u32, modifier: i32) -> String {
        let known = Type::from_oid(oid).map(|ty| ty.with_modifier(modifier));
        known
            .or_else(|| self.object_name(Type::RegType, oid))
            .unwrap_or_else(|| if oid == 0 { "-" } else { "???" }.into())
    }

    fn constraint_definition(&self, oid: u32, is_pretty: bool) -> Option<String> {
        let objects = self.objects();
        Some(match &objects.constraints.get(&oid)?.rule {
            Rule::Key { index, is_primary: true } => {
                format!("PRIMARY KEY ({})", objects.relations[index].column_list())
            }
            Rule::Key { index, .. } => format!("UNIQUE ({})", objects.relations[index].column_list()),
            Rule::Reference { definition, .. } => definition.clone(),
            Rule::Check { condition, pretty } => format!("CHECK ({})", if is_pretty { pretty } else { condition }),
        })
    }

    fn description(&self, oid: u32, class: Option<&str>) -> Option<&str> {
        let objects = self.objects();
        match (objects.relations.get(&oid), objects.enums.get(&oid), class) {
            (Some(relation), _, None | Some("pg_class")) => relation.description.as_deref(),
            (_, Some(at), None | Some("pg_type")) => self.tables.enums[*at].description.as_deref(),
            _ => None,
        }
    }

    fn serial_sequence(&self, table: &str, column: &str) -> Result<Option<String>> {
        let relations = &self.objects().relations;
        let relation = &relations[&self.object_id(RegClass, table)?];
        let missing = || {
            Error::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{column}\" of relation \"{}\" does not exist", relation.name),
            )
        };
        let number = relation.attributes.iter().find(|it| it.sql.name == column).ok_or_else(missing)?.number;
        let is_it = |it: &&Relation| matches!(it.kind, Kind::Sequence { table, column, .. } if (table, column) == (relation.oid, number));
        Ok(relations.values().find(is_it).map(|sequence| format!("{SCHEMA}.{}", quote(&sequence.name))))
    }
}

/// The arguments and the result of a function that returns a value.
fn signature(name: &str) -> Option<(Overloads, Type)> {
    Some(match name {
        "format_type" => (&[&[Oid, Int4]], Text),
        "pg_get_expr" => (&[&[Text, Oid], &[Text, Oid, Bool]], Text),
        "pg_get_constraintdef" | "pg_get_viewdef" | "pg_get_triggerdef" | "pg_get_ruledef" => (OF_OID_PRETTY, Text),
        "pg_get_indexdef" => (&[&[Oid], &[Oid, Int4, Bool]], Text),
        "pg_get_userbyid" => (OF_OID, Name),
        "pg_get_serial_sequence" => (&[&[Text, Text]], Text),
        "pg_get_functiondef"
        | "pg_get_function_result"
        | "pg_get_function_arguments"
        | "pg_get_function_identity_arguments"
        | "pg_get_function_sqlbody"
        | "pg_get_partkeydef"
        | "pg_get_statisticsobjdef"
        | "pg_get_statisticsobjdef_columns"
        | "pg_tablespace_location" => (OF_OID, Text),
        "obj_description" | "shobj_description" => (&[&[Oid], &[Oid, Text]], Text),
        "col_description" => (&[&[Oid, Int4]], Text),
        "pg_table_is_visible"
        | "pg_type_is_visible"
        | "pg_function_is_visible"
        | "pg_collation_is_visible"
        | "pg_conversion_is_visible"
        | "pg_operator_is_visible"
        | "pg_statistics_obj_is_visible"
        | "pg_ts_config_is_visible"
        | "pg_relation_is_publishable"
        | "pg_is_other_temp_schema" => (OF_OID, Bool),
        "pg_my_temp_schema" => (&[&[]], Oid),
        "getdatabaseencoding" => (&[&[]], Name),
        "pg_char_to_encoding" => (&[&[Text]], Int4),
        "pg_encoding_to_char" => (&[&[Int4]], Name),
        "pg_table_size" | "pg_relation_size" | "pg_total_relation_size" | "pg_indexes_size" => (&[&[RegClass]], Int8),
        "pg_database_size" | "pg_tablespace_size" => (&[&[Text], &[Oid]], Int8),
        "pg_stat_get_numscans" => (OF_OID, Int8),
        "to_regclass" => (&[&[Text]], RegClass),
        "to_regtype" => (&[&[Text]], Type::RegType),
        "to_regproc" => (&[&[Text]], Type::RegProc),
        "to_regnamespace" => (&[&[Text]], Type::RegNamespace),
        "to_regrole" => (&[&[Text]], Type::RegRole),
        "has_table_privilege"
        | "has_any_column_privilege"
        | "has_schema_privilege"
        | "has_database_privilege"
        | "has_sequence_privilege"
        | "pg_has_role" => (PRIVILEGE, Bool),
        "has_column_privilege" => (COLUMN_PRIVILEGE, Bool),
        _ => return None,
    })
}

fn text(value: &Value) -> &str {
    if let Value::Text(text) = value { text } else { "" }
}

/// The parts of a name that may be qualified and quoted.
fn path(name: &str) -> Result<Vec<String>> {
    if name.len() > NAME_BYTES_MAX {
        return Err(invalid_name());
    }
    let mut parser = Parser::new(&PostgreSqlDialect {}).try_with_sql(name).map_err(|_| invalid_name())?;
    let parsed = parser.parse_object_name(false).map_err(|_| invalid_name())?;
    parser.expect_token(&Token::EOF).map_err(|_| invalid_name())?;
    object_name(&parsed)
}

fn invalid_name() -> Error {
    Error::new(SqlState::INVALID_NAME, "invalid name syntax")
}
