//! Parses a `d:basicsearch`, and evaluates its condition. The apps mix up namespaces, so only local names count.

use super::like::Pattern;
use holdfast_gateway_files::composed;
use std::cmp::Ordering;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};
use xmltree::{Element, XMLNode};

/// These bound the work for each file. The apps send at most 9 operators and 2 orders.
const OPERATORS_MAX: usize = 32;
const ORDERS_MAX: usize = 4;
const LITERAL_BYTES_MAX: usize = 300;

/// The error is a message for the client.
type Parsed<T> = Result<T, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    Zero,
    One,
    Infinity,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Field {
    Name,
    MediaType,
    /// In milliseconds since 1970.
    Modified,
    /// When a photo was taken, or else when the item was modified, in milliseconds since 1970.
    Taken,
    Size,
    FileId,
    /// 0 or 1.
    Favourite,
    /// 0 or 1.
    IsFolder,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    Number(i64),
    /// Made by [`Value::text`].
    Text(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Condition {
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Not(Box<Condition>),
    Like(Field, Pattern),
    /// Holds if the field compares with the value in one of these ways.
    Compare(Field, &'static [Ordering], Value),
}

/// Items that can be read without a walk.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Lookup {
    pub ids: Vec<u64>,
    pub has_favourites: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Order {
    pub field: Field,
    pub is_descending: bool,
}

#[derive(Debug)]
pub(super) struct Query {
    pub href: String,
    pub depth: Depth,
    pub condition: Condition,
    pub orders: Vec<Order>,
    /// `usize::MAX` if there is none.
    pub limit: usize,
}

pub(super) fn text_of(element: &Element) -> String {
    element.get_text().unwrap_or_default().into_owned()
}

pub(super) fn is_yes(text: &str) -> bool {
    matches!(text.trim(), "1" | "yes" | "true")
}

fn children(element: &Element) -> impl Iterator<Item = &Element> {
    element.children.iter().filter_map(XMLNode::as_element)
}

/// Searches ignore case and the Unicode form.
fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    composed(text).chars().flat_map(char::to_lowercase).collect()
}

impl Query {
    pub fn parse(search: &Element) -> Parsed<Self> {
        let scopes: Vec<&Element> = search.get_child("from").into_iter().flat_map(children).collect();
        let [scope] = scopes[..] else { return Err("d:from must have exactly one d:scope".to_owned()) };
        let href = scope.get_child("href").map(text_of).unwrap_or_default();
        let depth = match scope.get_child("depth").map(text_of).as_deref().map(str::trim) {
            Some("0") => Depth::Zero,
            Some("1") => Depth::One,
            Some("infinity") | None => Depth::Infinity,
            Some(_) => return Err("d:depth must be 0, 1 or infinity".to_owned()),
        };
        let conditions = search.get_child("where").map(|parent| Condition::parse_all(parent, &mut 0));
        let condition = Condition::All(conditions.transpose()?.unwrap_or_default());
        let orders = search.get_child("orderby").into_iter().flat_map(children).map(Order::parse);
        let orders = orders.collect::<Parsed<Vec<Order>>>()?;
        if orders.len() > ORDERS_MAX {
            return Err(format!("d:orderby must have at most {ORDERS_MAX} orders"));
        }
        let limit = search.get_child("limit").and_then(|limit| limit.get_child("nresults"));
        let limit = match limit.map(|number| text_of(number).trim().parse::<usize>()) {
            None | Some(Ok(0)) => usize::MAX,
            Some(Ok(number)) => number,
            Some(Err(_)) => return Err("d:nresults must be a whole number".to_owned()),
        };
        Ok(Self { href, depth, condition, orders, limit })
    }

    pub fn uses(&self, field: Field) -> bool {
        self.condition.uses(field) || self.orders.iter().any(|order| order.field == field)
    }
}

impl Order {
    fn parse(order: &Element) -> Parsed<Self> {
        Ok(Self { field: Field::within(order)?, is_descending: order.get_child("descending").is_some() })
    }
}

impl Field {
    /// The property in the `d:prop` of an operator or an order.
    fn within(parent: &Element) -> Parsed<Self> {
        let property = parent.get_child("prop").and_then(|prop| children(prop).next());
        Ok(match property.map_or("", |property| property.name.as_str()) {
            "displayname" => Self::Name,
            "getcontenttype" => Self::MediaType,
            // Holdfast keeps one time for a file.
            "getlastmodified" | "creationdate" => Self::Modified,
            "metadata-photos-original_date_time" => Self::Taken,
            "size" | "getcontentlength" => Self::Size,
            "fileid" | "id" => Self::FileId,
            "favorite" => Self::Favourite,
            _ => {
                return Err(
                    "a search can use only the properties displayname, getcontenttype, getlastmodified, \
                            creationdate, metadata-photos-original_date_time, size, favorite and fileid"
                        .to_owned(),
                );
            }
        })
    }

    fn parse_value(self, text: &str) -> Parsed<Value> {
        let trimmed = text.trim();
        let (number, problem) = match self {
            Self::Name | Self::MediaType => return Ok(Value::text(text)),
            Self::Favourite | Self::IsFolder => return Ok(Value::Number(is_yes(text).into())),
            Self::Modified | Self::Taken => {
                (parse_time_ms(trimmed), "a time must be in seconds, or like 2025-01-31T12:00:00Z")
            }
            Self::Size => (trimmed.parse().ok(), "a size must be a whole number of bytes"),
            Self::FileId => (
                trimmed.split_once("oc").map_or(trimmed, |(digits, _)| digits).parse().ok(),
                "a file id must be an oc:fileid or an oc:id",
            ),
        };
        number.map(Value::Number).ok_or_else(|| problem.to_owned())
    }
}

fn parse_time_ms(text: &str) -> Option<i64> {
    if let Ok(seconds) = text.parse::<f64>() {
        return seconds.is_finite().then_some((seconds * 1000.0) as i64);
    }
    // The iOS app writes an open end as an extreme year, whose offset can have seconds. No file has such a time.
    match text.split_once('-')?.0.parse::<u32>().ok()? {
        ..1969 => Some(i64::MIN),
        3000.. => Some(i64::MAX),
        _ => {
            i64::try_from(OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos() / 1_000_000).ok()
        }
    }
}

impl Value {
    pub fn text(text: &str) -> Self {
        Self::Text(folded(text))
    }
}

impl Condition {
    fn parse_all(parent: &Element, operators: &mut usize) -> Parsed<Vec<Self>> {
        children(parent).map(|child| Self::parse(child, operators)).collect()
    }

    fn parse(operator: &Element, operators: &mut usize) -> Parsed<Self> {
        use Ordering::{Equal, Greater, Less};
        *operators += 1;
        if *operators > OPERATORS_MAX {
            return Err(format!("d:where must have at most {OPERATORS_MAX} operators"));
        }
        let accepted: &'static [Ordering] = match operator.name.as_str() {
            "and" => return Self::parse_all(operator, operators).map(Self::All),
            "or" => return Self::parse_all(operator, operators).map(Self::Any),
            "not" => return Ok(Self::Not(Box::new(Self::All(Self::parse_all(operator, operators)?)))),
            "is-collection" => return Ok(Self::Compare(Field::IsFolder, &[Equal], Value::Number(1))),
            // Every item has every property that a search can use.
            "is-defined" => return Field::within(operator).map(|_| Self::All(Vec::new())),
            "eq" | "like" => &[Equal],
            "lt" => &[Less],
            "lte" => &[Less, Equal],
            "gt" => &[Greater],
            "gte" => &[Greater, Equal],
            _ => {
                return Err("a search can use only the operators and, or, not, eq, like, gt, gte, lt, lte, \
                            is-defined and is-collection"
                    .to_owned());
            }
        };
        let field = Field::within(operator)?;
        let literal = operator.get_child("literal").map(text_of);
        let Some(literal) = literal.filter(|literal| literal.len() <= LITERAL_BYTES_MAX) else {
            return Err(format!("a comparison needs a d:literal of at most {LITERAL_BYTES_MAX} bytes"));
        };
        Ok(match field.parse_value(&literal)? {
            Value::Text(text) if operator.name == "like" => Self::Like(field, Pattern::new(&text)),
            value @ (Value::Text(_) | Value::Number(_)) => Self::Compare(field, accepted, value),
        })
    }

    /// Whether the condition holds for an item with these values.
    pub fn holds(&self, value_of: &dyn Fn(Field) -> Value) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.holds(value_of)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(value_of)),
            Self::Not(part) => !part.holds(value_of),
            Self::Like(field, pattern) => {
                matches!(value_of(*field), Value::Text(text) if pattern.matches(&text))
            }
            Self::Compare(field, accepted, value) => accepted.contains(&value_of(*field).cmp(value)),
        }
    }

    /// A lookup that has every item for which the condition holds, if there is one.
    pub fn lookup(&self) -> Option<Lookup> {
        match self {
            Self::All(parts) => parts.iter().find_map(Self::lookup),
            Self::Any(parts) => parts.iter().try_fold(Lookup::default(), |mut all, part| {
                let lookup = part.lookup()?;
                all.ids.extend(lookup.ids);
                all.has_favourites |= lookup.has_favourites;
                Some(all)
            }),
            Self::Compare(Field::FileId, [Ordering::Equal], Value::Number(id)) => {
                Some(Lookup { ids: Vec::from_iter(u64::try_from(*id).ok()), has_favourites: false })
            }
            Self::Compare(Field::Favourite, [Ordering::Equal], Value::Number(1)) => {
                Some(Lookup { ids: Vec::new(), has_favourites: true })
            }
            Self::Not(_) | Self::Like(..) | Self::Compare(..) => None,
        }
    }

    fn uses(&self, wanted: Field) -> bool {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().any(|part| part.uses(wanted)),
            Self::Not(part) => part.uses(wanted),
            Self::Like(field, _) | Self::Compare(field, ..) => *field == wanted,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn parse(condition: &str) -> Parsed<Condition> {
        let xml = format!("<basicsearch><from><scope/></from><where>{condition}</where></basicsearch>");
        Query::parse(&Element::parse(xml.as_bytes()).expect("XML")).map(|query| query.condition)
    }

    fn comparison(operator: &str, property: &str, literal: &str) -> String {
        format!("<{operator}><prop><{property}/></prop><literal>{literal}</literal></{operator}>")
    }

    /// A condition as XML, and whether it holds for a favourite with the id 1.
    fn random_condition(random: &mut StdRng, depth: u32) -> (String, bool) {
        let kind = random.random_range(0..if depth == 0 { 2 } else { 5 });
        let number: u8 = random.random_range(0..3);
        if kind == 0 {
            return (comparison("eq", "favorite", &number.to_string()), number == 1);
        }
        if kind == 1 {
            let operators = [
                ("eq", number == 1),
                ("lt", number > 1),
                ("lte", number >= 1),
                ("gt", number < 1),
                ("gte", number <= 1),
            ];
            let (operator, holds) = operators[random.random_range(0..operators.len())];
            return (comparison(operator, "fileid", &format!("{number:08}oc12ab")), holds);
        }
        let (one, first) = random_condition(random, depth - 1);
        let (other, second) = random_condition(random, depth - 1);
        match kind {
            2 => (format!("<and>{one}{other}</and>"), first && second),
            3 => (format!("<or>{one}{other}</or>"), first || second),
            _ => (format!("<not>{one}</not>"), !first),
        }
    }

    #[test]
    fn random_conditions_hold_as_written_and_their_lookups_miss_nothing() {
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..1000 {
            let (xml, expected) = random_condition(&mut random, 3);
            let condition = parse(&xml).expect("a valid condition");
            assert_eq!(condition.holds(&|_| Value::Number(1)), expected, "{xml}");
            if expected && let Some(lookup) = condition.lookup() {
                assert!(lookup.has_favourites || lookup.ids.contains(&1), "{xml}");
            }
        }
    }

    #[test]
    fn times_are_read_in_every_form_that_the_apps_send() {
        for text in ["1700000000", "1700000000.0", "2023-11-14T22:13:20Z", "2023-11-14T23:13:20+01:00"] {
            assert_eq!(parse_time_ms(text), Some(1_700_000_000_000), "{text}");
        }
        assert_eq!(parse_time_ms("0001-01-01T00:53:28+00:53:28"), Some(i64::MIN));
        assert_eq!(parse_time_ms("4001-01-01T00:00:00Z"), Some(i64::MAX));
    }

    #[test]
    fn a_condition_that_is_not_understood_is_refused() {
        for xml in [
            comparison("contains", "displayname", "a"),
            comparison("eq", "owner-id", "a"),
            comparison("lt", "getlastmodified", "NaN"),
            comparison("lt", "getlastmodified", "2023-13-01T00:00:00Z"),
            comparison("gt", "size", "big"),
            comparison("like", "displayname", &"%".repeat(LITERAL_BYTES_MAX + 1)),
            "<eq><prop><size/></prop></eq>".to_owned(),
            "<is-collection/>".repeat(OPERATORS_MAX + 1),
        ] {
            assert!(parse(&xml).is_err(), "{xml}");
        }
    }
}
