//! Indexes over positions. SQL does not list them.

use super::index::column_names;
use super::schema::{Schema, list, texts};
use sqlparser::ast::CreateIndex;
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Result, Type};

impl Schema {
    /// Handles a plain index over one column of positions. False for every other index.
    pub(super) fn create_spatial_index(&mut self, table: &str, create: &CreateIndex) -> Result<bool> {
        let is_plain = !create.unique && create.predicate.is_none() && create.include.is_empty();
        let (names, method) = (column_names(&create.columns).unwrap_or_default(), create.using.as_ref());
        let ([column], Some(method), true) = (&names[..], method, is_plain) else { return Ok(false) };
        let slot = self.column(table, column)?.clone();
        match (slot.sql.ty, method.to_string().to_lowercase().as_str()) {
            (Type::Point, "gist" | "spgist") => self.add_geo_index(table, &slot.path),
            (Type::Vector, "hnsw" | "ivfflat") => {
                self.notices.push("no index is created: the nearest vectors are found exactly without one".to_owned());
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn add_geo_index(&mut self, table: &str, path: &[String]) {
        let (kind, fields) = (Input::Enum("GEO".to_owned()), [path.join(".")]);
        let is_geo = |it: &&Directive| it.argument("kind") == Some(&kind);
        let item = self.item(table);
        let mut own = item.members.iter().filter(|member| member.name == fields[0]).flat_map(|it| &it.directives);
        let is_there = own.any(|it| is_geo(&it))
            || item.directives.iter().filter(is_geo).any(|it| texts(it.argument("fields")) == fields);
        if !is_there {
            item.directives.push(Directive::new("index").with("fields", list(&fields)).with("kind", kind));
        }
        self.notices.push("the index is an @index(kind: GEO), which only the SDL lists".to_owned());
    }
}
