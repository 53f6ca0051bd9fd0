//! The rows of `information_schema`. Its views of routines and triggers are empty.

use super::SystemCatalog;
use super::layout::Rows;
use super::objects::{Attribute, Constraint, DATABASE_OWNER, Kind, PUBLIC_OID, Relation, Rule};
use crate::tables::value::MODIFIER_OFFSET;
use crate::tables::{IndexKind, SequenceKind};
use vivarium_schema::catalog::Deferral;
use vivarium_sql_engine::Type;

pub(super) fn fill(catalog: &SystemCatalog, view: &str, rows: &mut Rows) {
    let (objects, session_user) = (catalog.objects(), &catalog.session_user);
    let mut writer = Writer { catalog, rows };
    match view {
        "schemata" => objects.namespaces.iter().for_each(|(name, oid)| {
            let row = writer.rows.add().set("catalog_name", &*session_user.database);
            row.set("schema_name", &**name);
            row.set("schema_owner", if *oid == PUBLIC_OID { DATABASE_OWNER.1 } else { &*session_user.name });
        }),
        "tables" => objects.tables().for_each(|table| writer.table(table)),
        "columns" => objects.tables().for_each(|table| table.columns().for_each(|it| writer.column(table, it))),
        "sequences" => objects.relations.values().for_each(|relation| writer.sequence(relation)),
        "table_privileges" => objects.tables().for_each(|table| writer.privileges(table)),
        _ => objects.constraints.values().for_each(|constraint| writer.constraint(view, constraint)),
    }
}

struct Writer<'a> {
    catalog: &'a SystemCatalog,
    rows: &'a mut Rows,
}

impl Writer<'_> {
    /// Sets `PREFIX_catalog`, `PREFIX_schema` and `PREFIX_name`.
    fn name(&mut self, prefix: &str, schema: &str, name: &str) -> &mut Rows {
        self.rows.set(&format!("{prefix}_catalog"), &*self.catalog.session_user.database);
        self.rows.set(&format!("{prefix}_schema"), schema).set(&format!("{prefix}_name"), name)
    }

    fn add_for(&mut self, table: &Relation) -> &mut Rows {
        self.rows.add();
        self.name("table", &table.schema, &table.name)
    }

    fn table(&mut self, table: &Relation) {
        let kind = if let Kind::SystemView = table.kind { "VIEW" } else { "BASE TABLE" };
        let inserts = yes(self.catalog.allows(table, "INSERT"));
        self.add_for(table).set("table_type", kind).set("is_insertable_into", inserts);
    }

    fn privileges(&mut self, table: &Relation) {
        let (catalog, user) = (self.catalog, &*self.catalog.session_user.name);
        for privilege in ["SELECT", "INSERT", "UPDATE", "DELETE"].into_iter().filter(|it| catalog.allows(table, it)) {
            let row = self.add_for(table).set("grantor", user).set("grantee", user).set("privilege_type", privilege);
            row.set("is_grantable", "NO").set("with_hierarchy", yes(privilege == "SELECT"));
        }
    }

    fn column(&mut self, table: &Relation, attribute: &Attribute) {
        let (catalog, ty) = (self.catalog, attribute.sql.ty);
        let row =
            self.add_for(table).set("column_name", &*attribute.sql.name).set("ordinal_position", attribute.number);
        let text = attribute.default.as_ref().map(|default| catalog.requalified(&default.text));
        row.set(if attribute.is_generated { "generation_expression" } else { "column_default" }, text);
        row.set("is_generated", if attribute.is_generated { "ALWAYS" } else { "NEVER" });
        row.set("is_nullable", yes(!attribute.not_null)).set("is_updatable", yes(catalog.allows(table, "UPDATE")));
        row.set("data_type", ty.to_string()).set("dtd_identifier", attribute.number.to_string());
        row.set("udt_catalog", &*catalog.session_user.database).set("udt_name", ty.name());
        if let Some(host) = catalog.objects().types.get(&ty.oid()) {
            row.set("data_type", "USER-DEFINED").set("udt_schema", &*host.schema).set("udt_name", &*host.name);
        }
        if ty.is_vector() {
            row.set("data_type", "USER-DEFINED").set("udt_schema", catalog.vector_schema());
        }
        if ty.element().is_some() {
            row.set("data_type", "ARRAY");
        }
        row.set("is_identity", yes(attribute.identity.is_some()));
        if let Some(sequence) = &attribute.identity {
            row.set("identity_generation", if sequence.kind == SequenceKind::Always { "ALWAYS" } else { "BY DEFAULT" });
            row.set("identity_start", sequence.start.to_string()).set("identity_increment", "1");
            row.set("identity_minimum", sequence.min.to_string()).set("identity_maximum", sequence.max.to_string());
            row.set("identity_cycle", if sequence.cycles { "YES" } else { "NO" });
        }
        let modifier = Some(attribute.sql.modifier - MODIFIER_OFFSET).filter(|modifier| *modifier >= 0);
        let (precision, radix, scale) = match ty {
            Type::Int2 | Type::Int4 | Type::Int8 => (Some(8 * i32::from(ty.length())), Some(2), Some(0)),
            Type::Float4 => (Some(24), Some(2), None),
            Type::Float8 => (Some(53), Some(2), None),
            Type::Numeric => (modifier.map(|it| it >> 16), Some(10), modifier.map(|it| it & 0xffff)),
            _ => (None, None, None),
        };
        row.set("numeric_precision", precision).set("numeric_precision_radix", radix).set("numeric_scale", scale);
        match ty {
            Type::Text | Type::Varchar | Type::Bpchar => {
                let octets = modifier.map_or(1 << 30, |length| length.saturating_mul(4));
                row.set("character_maximum_length", modifier).set("character_octet_length", octets);
            }
            Type::Date => _ = row.set("datetime_precision", 0),
            Type::Time | Type::Timestamp | Type::TimestampTz | Type::Interval => {
                row.set("datetime_precision", if attribute.sql.modifier < 0 { 6 } else { attribute.sql.modifier });
            }
            _ => {}
        }
    }

    /// The sequences of identity columns are not listed.
    fn sequence(&mut self, relation: &Relation) {
        let Kind::Sequence { declared, .. } = &relation.kind else { return };
        if declared.kind != SequenceKind::Serial {
            return;
        }
        self.rows.add();
        let row = self.name("sequence", &relation.schema, &relation.name).set("data_type", declared.ty.to_string());
        row.set("numeric_precision", 8 * declared.ty.length())
            .set("numeric_precision_radix", 2)
            .set("numeric_scale", 0);
        row.set("start_value", declared.start.to_string()).set("increment", "1");
        row.set("cycle_option", if declared.cycles { "YES" } else { "NO" });
        row.set("minimum_value", declared.min.to_string()).set("maximum_value", declared.max.to_string());
    }

    fn constraint(&mut self, view: &str, constraint: &Constraint) {
        let (relations, name) = (&self.catalog.objects().relations, &*constraint.name);
        let table = &relations[&constraint.table];
        let column_name = |table: &Relation, number: &i16| table.attribute(*number).map(|it| it.sql.name.clone());
        match (view, &constraint.rule) {
            ("table_constraints", rule) => {
                let (kind, nulls_distinct) = match rule {
                    Rule::Key { declared, .. } if declared.kind == IndexKind::Primary => ("PRIMARY KEY", None),
                    Rule::Key { .. } => ("UNIQUE", Some("YES")),
                    Rule::Reference { .. } => ("FOREIGN KEY", None),
                    Rule::Check(_) => ("CHECK", None),
                };
                self.add_for(table).set("constraint_type", kind).set("nulls_distinct", nulls_distinct);
                self.rows.set("is_deferrable", yes(rule.deferral().is_deferrable()));
                self.rows.set("initially_deferred", yes(rule.deferral() == Deferral::Deferred));
                self.name("constraint", &table.schema, name);
            }
            ("key_column_usage", Rule::Key { .. } | Rule::Reference { .. }) => {
                for (at, (position, number)) in (1..).zip(&constraint.columns).enumerate() {
                    let there = self.position_in_key(&constraint.rule, at);
                    let row = self.add_for(table).set("column_name", column_name(table, number));
                    row.set("ordinal_position", position).set("position_in_unique_constraint", there);
                    self.name("constraint", &table.schema, name);
                }
            }
            ("constraint_column_usage", rule) => {
                let (table, columns) = match rule {
                    Rule::Reference { target, columns, .. } => (&relations[target], columns),
                    _ => (table, &constraint.columns),
                };
                for number in columns {
                    self.add_for(table).set("column_name", column_name(table, number));
                    self.name("constraint", &table.schema, name);
                }
            }
            ("referential_constraints", Rule::Reference { index, declared, .. }) => {
                self.rows
                    .add()
                    .set("update_rule", declared.on_update.words())
                    .set("delete_rule", declared.on_delete.words());
                self.rows.set("match_option", if declared.is_match_full { "FULL" } else { "NONE" });
                self.name("constraint", &table.schema, name);
                let index = &relations[index];
                if matches!(&index.kind, Kind::Index { declared, .. } if declared.is_constraint) {
                    self.name("unique_constraint", &index.schema, &index.name);
                }
            }
            ("check_constraints", Rule::Check(check)) => {
                self.rows.add().set("check_clause", format!("({})", self.catalog.requalified(&check.condition)));
                self.name("constraint", &table.schema, name);
            }
            _ => {}
        }
    }

    /// The 1-based position, in the target's key, of the column that column `at` of a foreign key references.
    fn position_in_key(&self, rule: &Rule, at: usize) -> Option<i32> {
        let Rule::Reference { columns, index, .. } = rule else { return None };
        let Kind::Index { columns: key, .. } = &self.catalog.objects().relations[index].kind else { return None };
        (1..).zip(key).find(|(_, number)| **number == columns[at]).map(|(position, _)| position)
    }
}

fn yes(holds: bool) -> &'static str {
    if holds { "YES" } else { "NO" }
}
