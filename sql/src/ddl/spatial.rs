//! A plain index over one column of positions: `hnsw` or `ivfflat` over vectors, `gist` or `spgist` over points.
//!
//! Invariant: it fails no statement, because migrations have relied on that. What PostgreSQL would refuse is a notice.

use super::index::{NewIndex, column_names};
use super::index_method::{UNORDERED, is_of_vectors, operator_class, parameters};
use super::index_parts::class_of;
use super::schema::Schema;
use sqlparser::ast::{CreateIndex, Ident, ObjectName};
use vivarium_sql_engine::{Result, Type};

impl Schema {
    /// Handles such an index. False for every other.
    pub(super) fn create_spatial_index(
        &mut self,
        table: &str,
        name: Option<&str>,
        create: &CreateIndex,
    ) -> Result<bool> {
        let is_plain = !create.unique && create.predicate.is_none() && create.include.is_empty();
        let (names, using) = (column_names(&create.columns).unwrap_or_default(), create.using.as_ref());
        let method =
            using.and_then(|it| UNORDERED.into_iter().find(|known| it.to_string().eq_ignore_ascii_case(known)));
        let ([column], Some(method), true) = (&names[..], method, is_plain) else { return Ok(false) };
        let ty = self.column(table, column)?.sql.ty;
        if !matches!(
            (ty, method),
            (Type::Point, "gist" | "spgist") | (Type::Vector | Type::HalfVec, "hnsw" | "ivfflat")
        ) {
            return Ok(false);
        }
        let (mut elements, mut with) = (create.columns.clone(), &create.with[..]);
        if let Err(error) = class_of(&elements[0]).and_then(|class| operator_class(method, class.as_deref(), ty)) {
            let class = match method {
                "gist" => "point_ops".to_owned(),
                "spgist" => "quad_point_ops".to_owned(),
                _ => format!("{}_l2_ops", ty.name()),
            };
            self.notices.push(format!("{}, using {class}", error.message));
            elements[0].operator_class = Some(ObjectName::from(vec![Ident::new(class)]));
        }
        if is_of_vectors(method)
            && let Err(error) = parameters(method, with)
        {
            self.notices.push(format!("{}, ignoring WITH", error.message));
            with = &[];
        }
        let plain = NewIndex::plain(name.map(str::to_owned));
        if let Err(error) = self.add_index(table, NewIndex { method: Some(method), elements: &elements, with, ..plain })
        {
            self.notices.push(error.message + ", skipping");
        }
        Ok(true)
    }
}
