//! The rows of `pg_index`, and the definitions of indexes.

use super::SystemCatalog;
use super::functions::Style;
use super::layout::Rows;
use super::objects::{Kind, Relation};
use super::operator_class::class_oid;
use super::pg_catalog::count;
use super::pg_type::collation;
use crate::tables::{IndexKind, SCHEMA, quote};
use vivarium_sql_engine::Value;

/// The bits of `indoption`.
const DESCENDING: i64 = 1;
const NULLS_FIRST: i64 = 2;

impl SystemCatalog {
    /// `CREATE INDEX`, as `pg_get_indexdef` returns it.
    pub(super) fn index_definition(&self, index: &Relation, style: Style) -> Option<String> {
        let Kind::Index { table, declared, .. } = &index.kind else { return None };
        let table = &self.objects().relations[table];
        let on = if style == Style::Pretty { self.reference(table) } else { table.full_name() };
        let mut declared = declared.clone();
        let schema = if declared.is_of_vectors() { self.vector_schema() } else { SCHEMA };
        let is_of_extension = |class: &str| ["gin_trgm_", "vector_", "halfvec_"].iter().any(|it| class.starts_with(it));
        for class in declared.elements.iter_mut().filter_map(|element| element.operator_class.as_mut()) {
            if is_of_extension(class) {
                class.insert_str(0, &self.qualifier(schema));
            }
        }
        Some(self.requalified(&declared.definition(&on, style == Style::Pretty)))
    }

    /// The column or the expression at a position of an index, which counts from 1.
    pub(super) fn index_element(&self, index: &Relation, position: i64, style: Style) -> Option<String> {
        let Kind::Index { declared, .. } = &index.kind else { return None };
        let keys = declared.elements.iter().map(|element| self.requalified(element.text.get(style == Style::Pretty)));
        let mut all = keys.chain(declared.include.iter().map(|name| quote(name)));
        Some(all.nth(usize::try_from(position - 1).ok()?).unwrap_or_default())
    }
}

pub(super) fn add(catalog: &SystemCatalog, index: &Relation, rows: &mut Rows) {
    let Kind::Index { table, columns, declared } = &index.kind else { return };
    let keys = || declared.elements.iter().zip(index.columns().map(|attribute| attribute.sql.ty));
    rows.add().set("indexrelid", index.oid).set("indrelid", *table);
    rows.set("indnatts", count(columns.len())).set("indnkeyatts", count(declared.elements.len()));
    rows.set("indisunique", declared.is_unique()).set("indisprimary", declared.kind == IndexKind::Primary);
    rows.set("indimmediate", !declared.deferral.is_deferrable());
    rows.set("indkey", Value::vector(columns.iter().map(|number| i64::from(*number))));
    rows.set("indcollation", Value::vector(keys().map(|(_, ty)| i64::from(collation(ty)))));
    let classes = keys().map(|(key, ty)| i64::from(class_oid(&declared.method, key.operator_class.as_deref(), ty)));
    let options =
        keys().map(|(key, _)| DESCENDING * i64::from(key.descending) + NULLS_FIRST * i64::from(key.nulls_first));
    rows.set("indclass", Value::vector(classes)).set("indoption", Value::vector(options));
    let expressions = declared.elements.iter().filter(|key| key.column.is_none()).map(|key| key.text.full.as_str());
    let expressions = Some(Vec::from_iter(expressions).join(", ")).filter(|text| !text.is_empty());
    rows.set("indexprs", expressions.map(|text| catalog.requalified(&text)));
    rows.set("indpred", declared.predicate.as_ref().map(|predicate| catalog.requalified(&predicate.full)));
}
