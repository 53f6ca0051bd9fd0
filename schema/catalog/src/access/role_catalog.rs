//! The catalog of a set of roles: a copy without the types and fields that they cannot access. Their API is generated
//! from it, and their arguments are compiled against it. Planning and execution use the full catalog.

use super::roles::{Coverage, Roles};
use crate::catalog::AccessOperation::{Create, Delete, History, Read, Subscribe, Update};
use crate::catalog::{AbstractType, Catalog, Collection, Field, FieldKind, IndexElement, Restrictions};
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

/// Derives the catalog of `roles`. All IDs stay as they are.
pub fn role_catalog(whole: &Catalog, roles: &Roles) -> Catalog {
    let restrictor = Restrictor { whole, roles };
    let mut catalog = Catalog { sdl: String::new(), pending: None, is_restricted: true, ..whole.clone() };
    catalog
        .collections
        .retain(|collection| restrictor.is_named(collection) || mutant("role-api-lists-hidden-collections"));
    catalog.buckets.retain(|each| roles.applies(&each.rule));
    catalog.logic.functions.retain(|each| roles.applies(&each.rule) && restrictor.reads(&each.field) != Coverage::None);
    for field in catalog.embedded.iter_mut().flat_map(|embedded| &mut embedded.fields) {
        restrictor.restrict_reads(field, Coverage::All);
    }
    catalog.collections.iter_mut().for_each(|collection| restrictor.restrict(collection));
    let mut abstract_types = std::mem::take(&mut catalog.abstract_types);
    abstract_types.retain_mut(|abstract_type| restrictor.restrict_abstract_type(abstract_type, &catalog));
    Catalog { abstract_types, ..catalog }.without_additions()
}

struct Restrictor<'a> {
    whole: &'a Catalog,
    roles: &'a Roles,
}

impl Restrictor<'_> {
    /// Updates, deletes and links all need `READ` as well.
    fn is_named(&self, collection: &Collection) -> bool {
        [Read, Create].into_iter().any(|operation| self.roles.coverage(&collection.rules, operation) != Coverage::None)
    }

    fn target(&self, field: &Field) -> Option<&Collection> {
        self.whole.collection(field.relation()?.0)
    }

    fn restrict(&self, collection: &mut Collection) {
        let declared = self.whole.collection(collection.id).expect("it is a copy");
        let allows = |operation| self.roles.coverage(&declared.rules, operation) != Coverage::None;
        let login =
            self.whole.account.filter(|account| account.collection == declared.id).and_then(|account| account.login);
        let (reads, updates, mut creates) = (allows(Read), allows(Read) && allows(Update), allows(Create));
        for field in &mut collection.fields {
            let is_named = self.target(field).is_none_or(|target| self.is_named(target));
            let is_created = is_named && allows(Create) && self.roles.sets(self.whole, declared, field, Create);
            let is_updated = is_named && updates && self.roles.sets(self.whole, declared, field, Update);
            // Sign-up supplies the login.
            creates &= is_created || !field.must_be_given() || login == Some(field.id);
            self.restrict_reads(field, if reads { Coverage::All } else { Coverage::None });
            field.restrictions = Restrictions { no_create: !is_created, no_update: !is_updated, ..field.restrictions };
        }
        for field in &mut collection.derived {
            self.restrict_derived(declared, field, if reads { Coverage::All } else { Coverage::None });
        }
        // An index that is not ready is not offered as a key.
        for index in &mut collection.indexes {
            index.ready &= reads && index.elements.iter().all(|element| self.reads_element(declared, element));
        }
        let operations = &mut collection.operations;
        operations.get &= reads;
        operations.list &= reads;
        operations.aggregate &= reads;
        operations.create &= creates;
        operations.update &= updates;
        operations.upsert &= creates && updates;
        operations.delete &= reads && allows(Delete);
        operations.subscribe &= reads && allows(Subscribe);
        collection.history = collection.history.filter(|_| reads && allows(History));
    }

    fn restrict_reads(&self, field: &mut Field, at_most: Coverage) {
        let coverage = self.reads(field).min(at_most);
        let may_be_hidden = |target: &Collection| self.roles.coverage(&target.rules, Read) != Coverage::All;
        field.hidden |= coverage == Coverage::None;
        field.restrictions.opaque = coverage != Coverage::All && !mutant("masked-field-is-filterable");
        field.restrictions.nullable = coverage != Coverage::All || self.target(field).is_some_and(may_be_hidden);
    }

    /// The roles have a derived field only if they can query all that it reads. It is null where a record is hidden.
    fn restrict_derived(&self, collection: &Collection, field: &mut Field, at_most: Coverage) {
        let read = match field.computed_relation().filter(|relation| relation.abstract_type.is_some()) {
            // The other members are not in their API.
            Some(relation) => {
                let open = relation.branches.iter().filter(|branch| self.coverage(branch.target) != Coverage::None);
                open.flat_map(|branch| self.whole.fields_read_in(collection.id, relation, branch)).collect()
            }
            None => self.whole.fields_read_by(collection.id, field),
        };
        let can_query = read.iter().all(|(_, source)| self.roles.reads(self.whole, source) == Coverage::All);
        let is_open = !read.is_empty() && (can_query || mutant("role-has-sum-of-closed-field"));
        let own = self.roles.field_coverage(field, Read).min(at_most);
        let is_closed = !is_open || own != Coverage::All;
        let may_be_hidden =
            |source: &Field| source.relation().is_some_and(|(it, _)| self.coverage(it) != Coverage::All);
        let has_closed_branch = field.computed_relation().is_some_and(|relation| {
            relation.branches.iter().any(|branch| self.coverage(branch.target) != Coverage::All)
        });
        let may_lose_record = has_closed_branch || read.iter().any(|(_, source)| may_be_hidden(source));
        field.restrictions.nullable = may_lose_record && !collection.survives_hidden_records(field);
        field.restrictions.opaque = is_closed;
        field.hidden |= is_closed;
    }

    /// Which records of a collection the roles can read.
    fn coverage(&self, collection: CollectionId) -> Coverage {
        let collection = self.whole.collection(collection).expect("a catalog resolves its own relations");
        self.roles.coverage(&collection.rules, Read)
    }

    /// As [`Roles::reads`]. An embedded value that only refers to inaccessible collections has no readable fields.
    fn reads(&self, field: &Field) -> Coverage {
        if let FieldKind::Embedded(id) = field.kind {
            let members = &self.whole.embedded(id).expect("a catalog resolves its own types").fields;
            if members.iter().all(|member| member.hidden || self.reads(member) == Coverage::None) {
                return Coverage::None;
            }
        }
        self.roles.reads(self.whole, field)
    }

    fn reads_element(&self, collection: &Collection, element: &IndexElement) -> bool {
        let mut along = (1..=element.path.len()).map(|length| collection.field_at(self.whole, &element.path[..length]));
        along.all(|field| field.is_some_and(|field| self.reads(field) == Coverage::All))
    }

    /// Keeps the readable members, and the fields that are fully readable in all of them. Returns false if no member
    /// remains.
    fn restrict_abstract_type(&self, abstract_type: &mut AbstractType, catalog: &Catalog) -> bool {
        let members = abstract_type.members.iter().filter_map(|id| catalog.collection(*id));
        let members: Vec<_> =
            members.filter(|member| self.roles.coverage(&member.rules, Read) != Coverage::None).collect();
        abstract_type.members = members.iter().map(|member| member.id).collect();
        abstract_type.fields.retain(|shared| {
            members.iter().all(|member| member.any_field_named(&shared.name).is_some_and(Field::is_queryable))
        });
        !members.is_empty()
    }
}
