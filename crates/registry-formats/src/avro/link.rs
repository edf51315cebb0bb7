//! The table of names, references to types that are defined later, and the checks that need all types.

use super::fault::{excerpt, quoted};
use super::model::{Field, Kind, Name, NameIndex, Primitive, Type, TypeId, Types};
use crate::language::Strictness;
use std::collections::BTreeMap;

/// The types that the parser has read. An error is a message with its place.
pub(super) struct Linker {
    all: Vec<Type>,
    /// The first definition of each name. A record enters after its fields, as in Java.
    by_name: BTreeMap<Name, TypeId>,
    /// The placeholders of the current text, for names that were undefined where they were used.
    forward: BTreeMap<TypeId, Reference>,
    /// The first type of the current text.
    first_own: TypeId,
}

struct Reference {
    name: Name,
    /// The name as the text has it.
    spelling: String,
}

impl Linker {
    pub(super) fn new() -> Linker {
        let all: Vec<_> = Primitive::ALL.map(|primitive| Type::new(Kind::Primitive(primitive))).into();
        Linker { first_own: TypeId(all.len()), all, by_name: BTreeMap::new(), forward: BTreeMap::new() }
    }

    /// All uses of a primitive type without properties share one entry.
    pub(super) fn primitive(primitive: Primitive) -> TypeId {
        TypeId(primitive as usize)
    }

    pub(super) fn kind(&self, id: TypeId) -> &Kind {
        &self.all[id.0].kind
    }

    pub(super) fn begin_text(&mut self) {
        self.first_own = TypeId(self.all.len());
    }

    pub(super) fn add(&mut self, new: Type) -> TypeId {
        self.all.push(new);
        TypeId(self.all.len() - 1)
    }

    /// Adds a type and its name. A name may be defined again if the definitions are equal.
    pub(super) fn define(&mut self, new: Type, strictness: Strictness) -> Result<TypeId, String> {
        let name = new.name().cloned();
        let id = self.add(new);
        let Some(name) = name else { return Ok(id) };
        let first = *self.by_name.entry(name).or_insert(id);
        if first == id || self.is_same_definition(first, id, strictness) {
            return Ok(id);
        }
        let name = quoted(self.all[id.0].branch_name());
        Err(format!("{name} is defined twice; use only its name the second time, or rename one of the two"))
    }

    /// The type that a name stands for in a namespace, or a placeholder.
    pub(super) fn find(&mut self, spelling: String, namespace: &str) -> TypeId {
        let name = Name::new(&spelling, namespace);
        // Java's references, unlike its aliases, cannot begin with a dot.
        let defined = self.lookup(&name, &spelling).filter(|_| !spelling.starts_with('.'));
        defined.unwrap_or_else(|| {
            let placeholder = self.add(Type::new(Kind::Primitive(Primitive::Null)));
            self.forward.insert(placeholder, Reference { name, spelling });
            placeholder
        })
    }

    fn lookup(&self, name: &Name, spelling: &str) -> Option<TypeId> {
        self.by_name.get(name).or_else(|| self.by_name.get(&Name::new(spelling, ""))).copied()
    }

    /// Replaces the placeholders of the current text, checks its unions, and returns its root.
    pub(super) fn end_text(&mut self, root: TypeId, strictness: Strictness) -> Result<TypeId, String> {
        let mut targets = BTreeMap::new();
        for (placeholder, reference) in &self.forward {
            let target = match strictness {
                Strictness::New if reference.spelling.starts_with('.') => None,
                Strictness::New => self.by_name.get(&reference.name).copied(),
                Strictness::Accepted => self.lookup(&reference.name, &reference.spelling),
            };
            let target = target.ok_or_else(|| self.locate(*placeholder, &undefined(reference)))?;
            targets.insert(*placeholder, target);
        }
        self.forward.clear();
        let replace = |id: &mut TypeId| *id = targets.get(id).copied().unwrap_or(*id);
        for own in &mut self.all[self.first_own.0..] {
            match &mut own.kind {
                Kind::Array(inner) | Kind::Map(inner) => replace(inner),
                Kind::Union(branches) => branches.iter_mut().for_each(replace),
                Kind::Record(record) => {
                    record.fields.iter_mut().for_each(|field| replace(&mut field.type_id))
                }
                Kind::Primitive(_) | Kind::Enum(_) | Kind::Fixed(_) => {}
            }
        }
        for id in (self.first_own.0..self.all.len()).map(TypeId) {
            self.check_union(id).map_err(|message| self.locate(id, &message))?;
        }
        let root = targets.get(&root).copied().unwrap_or(root);
        Ok(self.all[root.0].name().and_then(|name| self.by_name.get(name)).copied().unwrap_or(root))
    }

    pub(super) fn finish(mut self, root: TypeId) -> Types {
        mark_zero_sized(&mut self.all);
        self.all.shrink_to_fit();
        let imported =
            self.by_name.into_iter().filter(|(_, id)| *id < self.first_own).map(|(_, id)| id).collect();
        Types { all: self.all, root, imported }
    }

    fn check_union(&self, id: TypeId) -> Result<(), String> {
        let Kind::Union(branches) = self.kind(id) else { return Ok(()) };
        if branches.iter().any(|branch| matches!(self.kind(*branch), Kind::Union(_))) {
            return Err("a union contains another union; list all branches in a single union".to_owned());
        }
        match NameIndex::new(branches.len(), |index| self.all[branches[index].0].branch_name()) {
            Ok(_) => Ok(()),
            Err(name) => Err(format!("a union has the branch {} twice; remove one", quoted(name))),
        }
    }

    /// Puts the field that contains an unnamed type in front of a message.
    fn locate(&self, mut id: TypeId, message: &str) -> String {
        // A type enters after its parts.
        for (position, outer) in self.all.iter().enumerate().skip(id.0) {
            match &outer.kind {
                Kind::Array(inner) | Kind::Map(inner) if *inner == id => id = TypeId(position),
                Kind::Union(branches) if branches.contains(&id) => id = TypeId(position),
                Kind::Record(record) => {
                    if let Some(field) = record.fields.iter().find(|field| field.type_id == id) {
                        return format!("{}: {message}", field_place(&record.header.name, &field.name));
                    }
                }
                _ => {}
            }
        }
        message.to_owned()
    }

    /// Java's `Schema.equals`, which ignores docs, aliases and the default of an enum.
    fn is_same_definition(&self, one: TypeId, other: TypeId, strictness: Strictness) -> bool {
        let is_same = |one: &TypeId, other: &TypeId| self.is_same_use(*one, *other, strictness);
        let is_same_field = |(one, other): (&Field, &Field)| {
            let default = |field: &Field| field.default.as_ref().map(|default| default.json.canonical());
            one.name == other.name
                && one.order == other.order
                && default(one) == default(other)
                && one.properties.canonical() == other.properties.canonical()
                && is_same(&one.type_id, &other.type_id)
        };
        let is_same_kind = match (self.kind(one), self.kind(other)) {
            (Kind::Primitive(one), Kind::Primitive(other)) => one == other,
            (Kind::Array(one), Kind::Array(other)) | (Kind::Map(one), Kind::Map(other)) => {
                is_same(one, other)
            }
            (Kind::Union(one), Kind::Union(other)) => {
                one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_same(one, other))
            }
            (Kind::Record(one), Kind::Record(other)) => {
                one.fields.len() == other.fields.len()
                    && one.fields.iter().zip(&other.fields).all(is_same_field)
            }
            (Kind::Enum(one), Kind::Enum(other)) => one.symbols == other.symbols,
            (Kind::Fixed(one), Kind::Fixed(other)) => one.size == other.size,
            _ => false,
        };
        is_same_kind && self.all[one.0].properties.canonical() == self.all[other.0].properties.canonical()
    }

    /// Named types are compared by name, because all definitions of one name are equal.
    fn is_same_use(&self, one: TypeId, other: TypeId, strictness: Strictness) -> bool {
        let is_forward = self.forward.contains_key(&one) || self.forward.contains_key(&other);
        let name =
            |id: TypeId| self.forward.get(&id).map(|reference| &reference.name).or(self.all[id.0].name());
        match (name(one), name(other)) {
            // In Java a placeholder equals no other type.
            _ if is_forward && strictness == Strictness::New => false,
            (None, None) => self.is_same_definition(one, other, strictness),
            (one, other) => one == other,
        }
    }
}

pub(super) fn field_place(record: &Name, field: &str) -> String {
    format!("field {} of {}", excerpt(field), excerpt(record.full()))
}

fn undefined(reference: &Reference) -> String {
    let spelling = reference.spelling.as_str();
    let advice = match spelling {
        "array" | "map" | "record" | "enum" | "fixed" => {
            format!("write the type as an object: \"type\": {{\"type\": \"{spelling}\", ...}}")
        }
        _ => format!(
            "define {}, add a reference to its subject, or use one of {}",
            excerpt(reference.name.full()),
            Primitive::ALL.map(Primitive::name).join(", ")
        ),
    };
    format!("the type {} is not defined; {advice}", quoted(spelling))
}

/// A record is zero-sized once all its fields are known to be. One that contains itself never is.
fn mark_zero_sized(all: &mut [Type]) {
    let mut users = vec![Vec::new(); all.len()];
    let mut open_fields = vec![0; all.len()];
    let mut pending = Vec::new();
    for (position, each) in all.iter().enumerate() {
        match &each.kind {
            Kind::Record(record) if !record.fields.is_empty() => {
                open_fields[position] = record.fields.len();
                record.fields.iter().for_each(|field| users[field.type_id.0].push(position));
            }
            Kind::Record(_) | Kind::Primitive(Primitive::Null) => pending.push(position),
            Kind::Fixed(fixed) if fixed.size == 0 => pending.push(position),
            _ => {}
        }
    }
    let mut is_zero_sized = vec![false; all.len()];
    while let Some(position) = pending.pop() {
        is_zero_sized[position] = true;
        for &user in &users[position] {
            open_fields[user] -= 1;
            pending.extend((open_fields[user] == 0).then_some(user));
        }
    }
    for (position, each) in all.iter_mut().enumerate() {
        each.is_zero_sized = is_zero_sized[position];
        if let Kind::Record(record) = &mut each.kind {
            let is_sized = |field: &usize| !is_zero_sized[record.fields[*field].type_id.0];
            record.sized_fields = (0..record.fields.len()).filter(is_sized).collect();
        }
    }
}
