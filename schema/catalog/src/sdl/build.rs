//! Builds the catalog from the results of the earlier passes: fields, indexes, defaults and checks.

use super::abstract_type::AbstractTypeShape;
use super::carry_over::RelationCarryOver;
use super::directive::DirectiveUse;
use super::ids::Ids;
use super::index::{self, Element};
use super::relation::Relation;
use super::report::Report;
use super::search;
use super::shape::{FieldAt, FieldShape, ObjectAt, ObjectShape, Shape, Shapes};
use super::{
    access, account, bucket, constraint, default, encryption, entry_point, file, function, key_conversion, lifetime,
    table,
};
use crate::Input;
use crate::catalog::{
    AbstractType, BlindKey, Catalog, Check, Collection, Conversion, ElementKind, Embedded, EnumType, EnumValue, Field,
    FieldKind, Index, IndexElement, IndexMapping, OnDelete, Restrictions, Ttl,
};
use crate::filter::CompiledCheck;
use crate::search::Analyzer;
use apollo_compiler::Node;
use apollo_compiler::ast::Value;
use std::collections::BTreeMap;
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// The default start of `@autoIncrement`.
const AUTO_INCREMENT_START: i64 = 1;

struct Builder<'a, 'b> {
    shapes: &'b Shapes<'a>,
    relations: &'b BTreeMap<FieldAt, Relation>,
    carry: &'b RelationCarryOver,
    numbers: &'b Ids,
    previous: Option<&'b Catalog>,
    next_index: u32,
    /// The index over each reference of a collection.
    references: BTreeMap<FieldAt, IndexId>,
    /// The entries of each side of links.
    links: BTreeMap<FieldAt, (IndexId, IndexId)>,
    ttls: BTreeMap<ObjectAt, Ttl>,
    index_mappings: BTreeMap<ObjectAt, Vec<IndexMapping>>,
}

/// Builds the catalog that follows `previous`.
pub(super) fn catalog(
    (sdl, origin): (&str, super::Origin),
    shapes: &Shapes<'_>,
    (relations, carry): (&BTreeMap<FieldAt, Relation>, &RelationCarryOver),
    numbers: &Ids,
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) -> Catalog {
    let next_index = previous.map_or(1, |previous| previous.next_index.max(1));
    let mut builder = Builder {
        shapes,
        relations,
        carry,
        numbers,
        previous,
        next_index,
        references: BTreeMap::new(),
        links: BTreeMap::new(),
        ttls: BTreeMap::new(),
        index_mappings: BTreeMap::new(),
    };
    let mut indexes: BTreeMap<ObjectAt, Vec<Index>> = BTreeMap::new();
    for (at, shape) in shapes.objects.iter().enumerate() {
        if shape.collection.is_some() {
            indexes.insert(at, builder.indexes(at, report));
        }
    }
    builder.number_links();
    let mut catalog = Catalog {
        version: previous.map_or(0, |previous| previous.version) + 1,
        sdl: sdl.to_owned(),
        enums: builder.enums(),
        abstract_types: builder.abstract_types(),
        next_collection: numbers.next_collection,
        next_type: numbers.next_type,
        next_index: builder.next_index,
        conversions: builder.conversions(),
        is_strict: shapes.is_strict,
        upload_type: shapes.file_names.as_ref().map(|names| names.upload.clone()),
        migrations: previous.map(|previous| previous.migrations.carried_to(sdl)).unwrap_or_default(),
        key_generation: previous.and_then(|previous| previous.key_generation),
        ..Catalog::default()
    };
    for (at, shape) in shapes.objects.iter().enumerate() {
        let description = shape.object.definition.description.as_ref().map(|text| text.to_string());
        let fields = builder.fields(at, report);
        let checks = builder.checks(at);
        let synonyms = search::synonyms(shapes, at, builder.analyzer(at), report);
        let name = shape.name.to_string();
        let next_field = numbers.objects[at].next_field;
        match &shape.collection {
            Some(collection) => catalog.collections.push(Collection {
                id: numbers.collection(at),
                name,
                singular: collection.singular.clone(),
                plural: collection.plural.clone(),
                description,
                operations: collection.operations,
                read_only_id: collection.read_only_id,
                fields,
                derived: Vec::new(),
                indexes: indexes.remove(&at).expect("every collection's indexes were made above"),
                index_mappings: builder.index_mappings.remove(&at).unwrap_or_default(),
                checks,
                rules: access::type_rules(&shape.object.uses),
                history: lifetime::history(shape, report),
                ttl: builder.ttls.remove(&at),
                has_large_cascade: shape.object.uses.one("largeCascade").is_some(),
                sealed: None,
                synonyms,
                table: None,
                next_field,
            }),
            None => {
                let id = numbers.objects[at].id;
                catalog.embedded.push(Embedded { id, name, description, fields, checks, next_field });
            }
        }
    }
    catalog.collections.sort_by_key(|collection| collection.id);
    catalog.embedded.sort_by_key(|embedded| embedded.id);
    catalog.enums.sort_by_key(|each| each.id);
    let errors = report.count();
    super::derived::resolve(&mut catalog, (shapes, numbers), previous, report);
    // Interfaces and rules may name the fields that were omitted.
    if report.count() > errors {
        return catalog;
    }
    if origin == super::Origin::New {
        check_api_names(&catalog, shapes, report);
    }
    catalog.account = account::resolve(&catalog, shapes, numbers, report);
    catalog.buckets = bucket::rules(&catalog, shapes.buckets, report);
    lifetime::check(&catalog, shapes, numbers, report);
    access::check(&catalog, shapes, numbers, report);
    account::check_escalation(&catalog, shapes, report);
    table::resolve(&mut catalog, shapes, numbers, report);
    constraint::resolve(&mut catalog, shapes, numbers, report);
    if let Some(previous) = previous.filter(|_| report.count() == 0) {
        key_conversion::resolve(&mut catalog, (shapes, numbers), previous, report);
    }
    if report.count() == 0 {
        super::by_value::resolve(&mut catalog, (shapes, numbers), previous, report);
    }
    check_predicates(&catalog, (shapes, numbers), previous, report);
    file::check(&catalog, (shapes, numbers), previous, report);
    encryption::seal(&mut catalog, previous);
    encryption::check(&catalog, (shapes, numbers), previous, report);
    if report.count() == 0 {
        function::resolve(&mut catalog, shapes, report);
        entry_point::resolve(&mut catalog, shapes, numbers, report);
    }
    catalog.logic.module = previous.and_then(|previous| previous.logic.module.clone());
    catalog
}

impl Builder<'_, '_> {
    /// All indexes of a collection: those of its references, those inside its embedded values, those declared.
    fn indexes(&mut self, object: ObjectAt, report: &mut Report<'_>) -> Vec<Index> {
        let mut indexes = Vec::new();
        for (place, field) in self.shapes.objects[object].fields.iter().enumerate() {
            let at = (object, place);
            if let Some(Relation::Reference { unique, .. }) = self.relations.get(&at) {
                let elements = [Element::value(vec![at], false)];
                let index = self.index(object, field.name.to_string(), &elements, *unique, true);
                self.references.insert(at, index.id);
                indexes.push(index);
            }
        }
        for element in self.embedded_references(object) {
            let names: Vec<&str> = element.path.iter().map(|at| self.shapes.field(*at).name.as_str()).collect();
            let index = self.index(object, names.join("_"), &[element], false, true);
            indexes.push(index);
        }
        let index::Declarations { stored: mut declared, mappings } =
            index::declared(self.shapes, self.relations, object, report);
        let ttl = lifetime::ttl(self.shapes, object, &mut declared, report);
        for (position, declared) in declared.into_iter().enumerate() {
            let index = self.index(object, declared.name, &declared.elements, declared.unique, false);
            if let Some(ttl) = ttl.as_ref().filter(|ttl| ttl.index == position) {
                self.ttls.insert(object, ttl.with_ids(self.numbers.field(ttl.field), index.id));
            }
            indexes.push(index);
        }
        let mappings = self.mappings(&indexes, mappings);
        self.index_mappings.insert(object, mappings);
        indexes.sort_by_key(|index| index.id);
        indexes
    }

    /// The mappings of the indexes that SQL does not list as they are stored. `indexes` ends with the declared ones.
    fn mappings(&self, indexes: &[Index], declared: Vec<(Vec<Element>, IndexMapping)>) -> Vec<IndexMapping> {
        let with_index = |(elements, mapping): (Vec<Element>, IndexMapping)| {
            let elements = self.elements(&elements);
            IndexMapping { index: indexes.iter().rfind(|it| it.elements == elements).map(|it| it.id), ..mapping }
        };
        let mut mappings = Vec::from_iter(declared.into_iter().map(with_index));
        let mapped = Vec::from_iter(mappings.iter().filter(|each| !each.is_plain()).map(|each| each.index));
        mappings.retain(|each| mapped.contains(&each.index));
        mappings
    }

    fn elements(&self, elements: &[Element]) -> Vec<IndexElement> {
        let generation = self.previous.and_then(|previous| previous.key_generation).unwrap_or_default();
        let numbered = |element: &Element| IndexElement {
            path: element.path.iter().map(|at| self.numbers.field(*at)).collect(),
            json: element.json.clone(),
            direction: Direction::Ascending,
            each: element.each,
            kind: match element.path.first() {
                Some((object, _)) if element.kind.is_words() => ElementKind::of_words(self.analyzer(*object)),
                _ => element.kind,
            },
            blind: encryption::is_blind(self.shapes, self.numbers, element).then(|| BlindKey::new(generation)),
        };
        elements.iter().map(numbered).collect()
    }

    fn analyzer(&self, object: ObjectAt) -> Analyzer {
        let previous = self.previous.filter(|_| self.shapes.objects[object].collection.is_some());
        search::analyzer(self.shapes, object, previous.and_then(|it| it.collection(self.numbers.collection(object))))
    }

    /// Paths to references inside embedded values.
    fn embedded_references(&self, object: ObjectAt) -> Vec<Element> {
        let mut found = Vec::new();
        let mut ahead: Vec<Element> = Vec::new();
        let inside = |at: ObjectAt, outer: &Element| -> Vec<Element> {
            (0..self.shapes.objects[at].fields.len())
                .map(|place| {
                    let mut path = outer.path.clone();
                    path.push((at, place));
                    let each = outer.each || self.shapes.field((at, place)).list.is_some();
                    Element::value(path, each)
                })
                .collect()
        };
        ahead.extend(inside(object, &Element::value(Vec::new(), false)).into_iter().rev());
        while let Some(element) = ahead.pop() {
            let last = *element.path.last().expect("a path has at least the field that it began with");
            match self.shapes.field(last).kind {
                Shape::Embedded(inner) => ahead.extend(inside(inner, &element).into_iter().rev()),
                Shape::Record(_) if element.path.len() > 1 => found.push(element),
                _ => {}
            }
        }
        found
    }

    fn index(&mut self, object: ObjectAt, name: String, elements: &[Element], unique: bool, relation: bool) -> Index {
        let elements = self.elements(elements);
        let collection = self.previous.and_then(|previous| previous.collection(self.numbers.collection(object)));
        let known = collection.and_then(|known| {
            known
                .indexes
                .iter()
                .find(|each| each.elements == elements && each.unique == unique && each.relation == relation)
        });
        match known {
            Some(known) => Index { id: known.id, name, elements, unique, relation, ready: known.ready },
            // An index of a new collection needs no backfill.
            None => Index { id: self.take_index(), name, elements, unique, relation, ready: collection.is_none() },
        }
    }

    fn take_index(&mut self) -> IndexId {
        let id = IndexId(self.next_index);
        self.next_index += 1;
        id
    }

    /// Assigns index IDs to links: those carried over, or new ones.
    fn number_links(&mut self) {
        for (at, relation) in self.relations {
            let Relation::Links { inverse, .. } = relation else { continue };
            if self.links.contains_key(at) {
                continue;
            }
            let (links, inverse_links) =
                self.carry.links(*at).unwrap_or_else(|| (self.take_index(), self.take_index()));
            self.links.insert(*at, (links, inverse_links));
            if let Some(other) = inverse {
                self.links.insert(*other, (inverse_links, links));
            }
        }
    }

    /// The conversions from the previous catalog.
    fn conversions(&self) -> Vec<Conversion> {
        let mut conversions = self.numbers.conversions.clone();
        for (at, relation) in self.relations {
            let Some(from) = self.carry.pairs(*at).map(<[_]>::to_vec) else { continue };
            let near = self.numbers.collection(at.0);
            conversions.extend(match (relation, self.shapes.field(*at).kind) {
                (Relation::Reference { .. }, _) => {
                    Some(Conversion::References { holder: near, field: self.numbers.field(*at), from })
                }
                (Relation::Links { .. }, Shape::Record(far)) => {
                    let (links, inverse_links) = self.links[at];
                    let far = self.numbers.collection(far);
                    Some(Conversion::Links { near, far, links, inverse_links, from })
                }
                _ => None,
            });
        }
        conversions
    }

    fn abstract_types(&self) -> Vec<AbstractType> {
        let abstract_type = |shape: &AbstractTypeShape<'_>| {
            let mut members: Vec<CollectionId> = shape.members.iter().map(|at| self.numbers.collection(*at)).collect();
            members.sort_unstable();
            AbstractType {
                name: shape.name.to_string(),
                plural: shape.plural.clone(),
                description: shape.description.clone(),
                interface: shape.interface,
                fields: shape.fields.clone(),
                members,
            }
        };
        let mut abstract_types: Vec<AbstractType> = self.shapes.abstract_types.iter().map(abstract_type).collect();
        abstract_types.sort_by(|one, other| one.name.cmp(&other.name));
        abstract_types
    }

    fn enums(&self) -> Vec<EnumType> {
        let text = |description: &Option<Node<str>>| description.as_ref().map(|text| text.to_string());
        let each = self.shapes.enums.iter().zip(&self.numbers.enums);
        each.map(|(shape, numbers)| EnumType {
            id: numbers.id,
            name: shape.definition.name.to_string(),
            description: text(&shape.definition.description),
            values: shape
                .definition
                .values
                .iter()
                .zip(&numbers.values)
                .zip(&shape.value_uses)
                .map(|((value, number), uses)| EnumValue {
                    number: *number,
                    name: value.value.to_string(),
                    sql_name: None,
                    description: text(&value.description),
                    deprecated: uses.deprecation(),
                })
                .collect(),
            sql_name: None,
            sql_schema: None,
            next_value: numbers.next_value,
        })
        .collect()
    }

    fn fields(&self, object: ObjectAt, report: &mut Report<'_>) -> Vec<Field> {
        let fields = self.shapes.objects[object].fields.iter().enumerate();
        fields.map(|(place, field)| self.field((object, place), field, report)).collect()
    }

    fn field(&self, at: FieldAt, field: &FieldShape<'_>, report: &mut Report<'_>) -> Field {
        let uses = field.uses;
        let start = |each: DirectiveUse<'_>| each.number("start").unwrap_or(AUTO_INCREMENT_START);
        Field {
            id: self.numbers.field(at),
            name: field.name.to_string(),
            description: field.definition.description.as_ref().map(|text| text.to_string()),
            deprecated: uses.deprecation(),
            kind: self.kind(at, field),
            required: field.required,
            list: field.list.filter(|_| !matches!(field.kind, Shape::Record(_))),
            default: default::default(self.shapes, at, report),
            updated_at: uses.one("updatedAt").is_some(),
            auto_increment: uses.one("autoIncrement").map(start),
            read_only: uses.one("readOnly").is_some(),
            hidden: uses.one("hidden").is_some(),
            encrypted: encryption::is_encrypted(self.shapes, self.numbers, at),
            precision: default::precision(field),
            vector: super::spatial::vector(field),
            computed: self.numbers.computed.get(&at).cloned(),
            search: uses.one("search").and_then(|_| search::searchable(self.shapes, at, self.analyzer(at.0), report)),
            column: None,
            rules: access::field_rules(uses),
            restrictions: Restrictions::default(),
        }
    }

    fn kind(&self, at: FieldAt, field: &FieldShape<'_>) -> FieldKind {
        let number = |other: FieldAt| self.numbers.field(other);
        let owned_by = |owner: FieldAt| -> (CollectionId, FieldId, IndexId) {
            (self.numbers.collection(owner.0), number(owner), self.references[&owner])
        };
        let target = match field.kind {
            Shape::Scalar(scalar) => return FieldKind::Scalar(scalar),
            Shape::Enum(place) => return FieldKind::Enum(self.numbers.enums[place].id),
            Shape::Embedded(object) => return FieldKind::Embedded(self.numbers.objects[object].id),
            Shape::Record(object) => self.numbers.collection(object),
        };
        match self.relations[&at] {
            Relation::Reference { inverse, on_delete, .. } => FieldKind::ToOne {
                target,
                inverse: inverse.map(number),
                on_delete,
                index: self.references.get(&at).copied(),
            },
            Relation::One { owner } => {
                let (target, field, index) = owned_by(owner);
                FieldKind::OneToOne { target, field, index }
            }
            Relation::Many { owner } => {
                let (target, field, index) = owned_by(owner);
                FieldKind::OneToMany { target, field, index }
            }
            Relation::Links { inverse, on_delete } => {
                let (links, inverse_links) = self.links[&at];
                debug_assert!(on_delete != OnDelete::Cascade, "links were checked");
                FieldKind::ManyToMany { target, inverse: inverse.map(number), links, inverse_links, on_delete }
            }
        }
    }

    /// A type's `@check` is used as is; a field's is wrapped in a filter on that field.
    fn checks(&self, object: ObjectAt) -> Vec<Check> {
        let shape = &self.shapes.objects[object];
        let message = |each: DirectiveUse<'_>| each.text("message").map(str::to_owned);
        let checks = written_checks(shape).into_iter();
        checks
            .map(|(field, each)| {
                let written: &Node<Value> = each.value("expr").expect("@check without \"expr\" was refused");
                let expression = default::input(written);
                let named = |place: usize| vec![(shape.fields[place].name.to_string(), expression.clone())];
                let predicate = field.map_or_else(|| expression.clone(), |place| Input::Object(named(place)));
                Check {
                    predicate,
                    message: message(each),
                    name: each.text("sql").map(str::to_owned),
                    condition: each.text("condition").map(str::to_owned),
                    field: field.map(|place| self.numbers.field((object, place))),
                }
            })
            .collect()
    }
}

/// The `@check`s of a type and then of its fields, each with its field's position.
fn written_checks<'a>(shape: &ObjectShape<'a>) -> Vec<(Option<usize>, DirectiveUse<'a>)> {
    let of_type = shape.object.uses.all("check").map(|each| (None, each));
    let of_fields = shape
        .fields
        .iter()
        .enumerate()
        .flat_map(|(place, field)| field.uses.all("check").map(move |each| (Some(place), each)));
    of_type.chain(of_fields).collect()
}

/// Whether a check tests the key of an existing reference that gets another. A backfill would read unconverted keys.
fn tests_changing_key(previous: &Catalog, catalog: &Catalog, collection: &Collection, check: &Check) -> bool {
    let Some(known) = previous.collection(collection.id).filter(|_| check.field.is_none()) else { return false };
    collection.fields.iter().any(|field| {
        field.relation().is_some()
            && crate::catalog::tests_key(&check.predicate, &field.name)
            && known.field(field.id).is_some_and(|old| old.referenced_key(previous) != field.referenced_key(catalog))
    })
}

/// Every `@check` must be a filter that can be evaluated on a single record, with the keys that its references show.
fn check_predicates(
    catalog: &Catalog,
    (shapes, numbers): (&Shapes<'_>, &Ids),
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    for (at, shape) in shapes.objects.iter().enumerate() {
        let written = written_checks(shape);
        let compile = |check: &Check| match &shape.collection {
            Some(_) => {
                let collection = catalog.collection(numbers.collection(at)).expect("the catalog has what was declared");
                let compiled = CompiledCheck::compile(catalog, collection, check)?;
                if previous.is_some_and(|previous| tests_changing_key(previous, catalog, collection, check)) {
                    return Err(
                        "The key that it tests changes too. Change the key first, without the check.".to_owned()
                    );
                }
                Ok(compiled)
            }
            None => {
                let embedded = catalog.embedded(numbers.objects[at].id).expect("the catalog has what was declared");
                CompiledCheck::compile_embedded(catalog, embedded, check)
            }
        };
        let checks = match &shape.collection {
            Some(_) => catalog.collection(numbers.collection(at)).map(|collection| &collection.checks),
            None => catalog.embedded(numbers.objects[at].id).map(|embedded| &embedded.checks),
        };
        for (check, (field, each)) in checks.into_iter().flatten().zip(written) {
            if let Err(sentence) = compile(check) {
                let of = field.map_or_else(|| shape.name.to_string(), |field| shapes.coordinate((at, field)));
                report.add(each.place("expr"), "check", format!("The @check of {of} cannot be used: {sentence}"));
            }
        }
    }
}

/// Reports name collisions in the generated API, including with built-in types.
fn check_api_names(catalog: &Catalog, shapes: &Shapes<'_>, report: &mut Report<'_>) {
    for clash in crate::api::clashes(catalog) {
        let name = shapes
            .objects
            .iter()
            .map(|shape| shape.name)
            .chain(shapes.enums.iter().map(|each| &each.definition.name))
            .chain(shapes.abstract_types.iter().map(|each| each.name))
            .find(|name| name.as_str() == clash.declared_by);
        report.add(name.and_then(|name| name.location()), "generated-name", clash.sentence);
    }
}
