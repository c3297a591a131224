//! The behaviour that both engines must have.

use holdfast_gateway_index::NumberField::{Bytes, Modified, Saved};
use holdfast_gateway_index::TextField::{Content, Name, NameGrams};
use holdfast_gateway_index::{
    Change, Document, Engine, IndexError, Order, Query, TERM_BYTES_MAX, TextField, WINDOW_MAX,
};

pub async fn run(engine: &dyn Engine) {
    assert_damaged(engine).await;
    queries_match(engine).await;
    hits_are_ordered(engine).await;
    changes_apply_in_order(engine).await;
    texts_come_back_whole(engine).await;
    many_documents_are_paged(engine).await;
}

pub fn strings(words: &str) -> Vec<String> {
    words.split(' ').filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

pub fn document(id: &str, keywords: &str, content: &str) -> Document {
    Document {
        id: id.to_owned(),
        record: format!("record of {id}"),
        text: content.to_owned(),
        keywords: strings(keywords),
        content: content.to_owned(),
        ..Document::default()
    }
}

pub fn put(document: Document) -> Change {
    Change::Put(Box::new(document))
}

pub fn phrase(field: TextField, words: &str) -> Query {
    Query::Phrase(field, strings(words))
}

fn keywords(words: &str) -> Query {
    Query::Keywords(strings(words))
}

fn all(must: &[Query], should: &[Query], filter: &[Query], not: &[Query]) -> Query {
    Query::All { must: must.into(), should: should.into(), filter: filter.into(), not: not.into() }
}

pub fn everything() -> Query {
    all(&[], &[], &[], &[])
}

pub async fn fill(engine: &dyn Engine, documents: impl IntoIterator<Item = Document>) {
    engine.reset().await.expect("a reset");
    engine.commit(documents.into_iter().map(put).collect(), Vec::new()).await.expect("a commit");
}

async fn ranked(engine: &dyn Engine, query: &Query, order: Order) -> Vec<String> {
    let hits = engine.search(query, order, 0, usize::MAX).await.expect("a search");
    assert_eq!(engine.count(query).await.expect("a count"), hits.len() as u64, "{query:?}");
    hits.into_iter().map(|hit| hit.id).collect()
}

pub async fn found(engine: &dyn Engine, query: &Query) -> String {
    let mut ids = ranked(engine, query, Order::Relevance).await;
    ids.sort();
    ids.join(" ")
}

pub async fn assert_damaged(engine: &dyn Engine) {
    let delete_all = Change::DeleteAll { with: "x".to_owned(), unless: None };
    for (method, result) in [
        ("put", engine.commit(vec![put(document("a", "", ""))], Vec::new()).await),
        ("delete", engine.commit(vec![Change::Delete("a".to_owned())], Vec::new()).await),
        ("delete all", engine.commit(vec![delete_all], Vec::new()).await),
        ("empty commit", engine.commit(Vec::new(), Vec::new()).await),
        ("compact", engine.compact().await),
        ("verify", engine.verify().await),
        ("search", engine.search(&everything(), Order::Relevance, 0, 1).await.map(drop)),
        ("count", engine.count(&everything()).await.map(drop)),
        ("records", engine.records(&strings("a")).await.map(drop)),
        ("texts", engine.texts(&strings("a")).await.map(drop)),
        ("bytes", engine.bytes().await.map(drop)),
    ] {
        assert!(matches!(result, Err(IndexError::Damaged(_))), "{method}: {result:?}");
    }
}

async fn queries_match(engine: &dyn Engine) {
    let longest = "x".repeat(TERM_BYTES_MAX);
    let named =
        |name: &str, grams: &str, base| Document { name: name.into(), name_grams: grams.into(), ..base };
    let documents = [
        Document {
            bytes: 10,
            modified: -5,
            ..named("plan txt", "pla lan", document("a", "red big", "one two three"))
        },
        Document {
            bytes: 20, saved: i64::MAX, ..named("planet", "", document("b", "red", "two one 東 京"))
        },
        Document { bytes: 30, modified: i64::MIN, ..document("c", "blue", &format!("Three a*b {longest}")) },
        Document {
            text: "long ".repeat(9000),
            ..document("d", "k/\"é", "p\u{3000}q r\ts t\u{1f}u v\u{a0}w")
        },
    ];
    fill(engine, documents).await;
    let prefix = |field, text: &str| Query::Prefix(field, text.to_owned());
    let (one, three) = (phrase(Content, "one"), phrase(Content, "three"));
    for (query, expected) in [
        (one.clone(), "a b"),
        (three.clone(), "a"),
        (phrase(Content, "one two"), "a"),
        (phrase(Content, "one three"), ""),
        (phrase(Content, "東 京"), "b"),
        (phrase(Content, &longest), "c"),
        (phrase(Content, "long"), ""),
        (phrase(Name, "plan"), "a"),
        (phrase(NameGrams, "pla lan"), "a"),
        (Query::Any(["p", "r", "t", "v"].map(|term| phrase(Content, term)).into()), ""),
        (phrase(Content, "p\u{3000}q r\ts t\u{1f}u v\u{a0}w"), "d"),
        (Query::Phrase(Content, vec!["one two".to_owned()]), ""),
        (Query::Phrase(Content, vec!["one".to_owned(), String::new()]), ""),
        (prefix(Name, "plan"), "a b"),
        (prefix(Name, "plane"), "b"),
        (prefix(Content, "a*"), "c"),
        (prefix(Content, "*"), ""),
        (prefix(Content, "p\u{3000}"), "d"),
        (Query::Pattern(Name, "pla.{0,1}".to_owned()), "a"),
        (Query::Part(Name, "ane".to_owned()), "b"),
        (Query::Pattern(Content, "[a-z]{1,4}ree".to_owned()), "a"),
        (
            Query::Pattern(
                Content,
                format!("{}.{{0,3}}|東", "достопримечательностями".repeat(2).split_at(60).0),
            ),
            "b",
        ),
        (Query::Typo(Name, "palnet".to_owned()), "b"),
        (Query::Typo(Name, "plane".to_owned()), "a b"),
        (Query::Typo(Name, "palnt".to_owned()), ""),
        (keywords("red"), "a b"),
        (keywords("big blue none"), "a c"),
        (keywords("k/\"é"), "d"),
        (keywords(""), ""),
        (Query::Range(Bytes, 10..=20), "a b"),
        (Query::Range(Bytes, std::ops::RangeInclusive::new(20, 10)), ""),
        (Query::Range(Bytes, 31..=i64::MAX), ""),
        (Query::Range(Modified, i64::MIN..=-1), "a c"),
        (Query::Range(Modified, i64::MIN..=i64::MAX), "a b c d"),
        (Query::Range(Saved, i64::MAX..=i64::MAX), "b"),
        (Query::Any(Vec::new()), ""),
        (Query::Any(vec![three.clone(), keywords("blue")]), "a c"),
        (Query::Any(vec![three.clone(), everything()]), "a b c d"),
        (Query::AtLeast(2, vec![one.clone(), three.clone(), keywords("blue")]), "a"),
        (Query::AtLeast(2, vec![one.clone(), keywords(""), keywords("red blue")]), "a b"),
        (everything(), "a b c d"),
        (all(&[], &[], &[], &[keywords("red")]), "c d"),
        (all(&[], &[], &[], &[keywords("")]), "a b c d"),
        (all(&[], &[], &[], &[everything()]), ""),
        (all(&[], &[phrase(Content, "one")], &[], &[]), "a b c d"),
        (all(&[], &[phrase(Content, "three")], &[keywords("red")], &[]), "a b"),
        (all(&[phrase(Content, "two")], &[], &[keywords("")], &[]), ""),
        (all(&[one], &[], &[keywords("red")], &[three]), "b"),
        (all(&[keywords("red blue")], &[], &[], &[phrase(Content, "two one")]), "a c"),
        (all(&[], &[], &[], &[phrase(Content, "one two"), phrase(Content, "two one")]), "c d"),
        (Query::Boost(Box::new(keywords("blue")), 2.0), "c"),
    ] {
        assert_eq!(found(engine, &query).await, expected, "{query:?}");
    }
}

async fn hits_are_ordered(engine: &dyn Engine) {
    let documents = [
        Document { modified: 1, bytes: 3, saved: 2, ..document("a", "k", "fox fox fox ant") },
        Document { modified: 2, bytes: -1, saved: 3, ..document("b", "k l", "fox dog eel eel") },
        Document { modified: 3, bytes: 2, saved: 1, ..document("c", "k", "fox cat antler anthem") },
    ];
    fill(engine, documents).await;
    let fox = || phrase(Content, "fox");
    let boost = |query, factor| Query::Boost(Box::new(query), factor);
    for (query, order, expected) in [
        (fox(), Order::Relevance, "a c b"),
        (all(&[], &[], &[fox()], &[]), Order::Relevance, "c b a"),
        (all(&[fox()], &[phrase(Content, "dog")], &[], &[]), Order::Relevance, "b a c"),
        (all(&[], &[keywords("l")], &[], &[]), Order::Relevance, "b c a"),
        (Query::Any(vec![keywords("k"), keywords("l")]), Order::Relevance, "b c a"),
        (keywords("k l"), Order::Relevance, "c b a"),
        (Query::Prefix(Content, "ant".to_owned()), Order::Relevance, "c a"),
        (Query::Any(vec![boost(fox(), 100.0), phrase(Content, "dog")]), Order::Relevance, "a b c"),
        // A rare term counts no more than a common one.
        (Query::Any(vec![fox(), boost(phrase(Content, "dog"), 0.25)]), Order::Relevance, "a b c"),
        (fox(), Order::Descending(Modified), "c b a"),
        (fox(), Order::Descending(Bytes), "a c b"),
        (fox(), Order::Descending(Saved), "b a c"),
        (fox(), Order::Ascending(Bytes), "b c a"),
    ] {
        assert_eq!(ranked(engine, &query, order).await, strings(expected), "{query:?} {order:?}");
    }
}

async fn changes_apply_in_order(engine: &dyn Engine) {
    fill(engine, ["a", "b", "c"].map(|id| document(id, "old", "first"))).await;
    let delete = |id: &str| Change::Delete(id.to_owned());
    let delete_all = |with: &str, unless: Option<&str>| Change::DeleteAll {
        with: with.to_owned(),
        unless: unless.map(str::to_owned),
    };
    let add = |id, keywords| put(document(id, keywords, "second"));
    for (changes, last, expected) in [
        (vec![add("a", "old new"), add("a", "old new"), delete("none")], vec![], "a b c"),
        (vec![add("d", ""), delete("d"), delete("b"), add("b", "old")], vec![], "a b c"),
        (vec![add("e", "old"), delete_all("old", Some("new")), add("f", "old")], vec![], "a f"),
        (vec![add("g", "")], vec![delete("g"), add("h", "")], "a f h"),
        (vec![], vec![delete_all("old", None)], "h"),
        (vec![], vec![], "h"),
    ] {
        engine.commit(changes, last).await.expect("a commit");
        assert_eq!(found(engine, &everything()).await, expected);
    }
    engine.compact().await.expect("a compaction");
    engine.verify().await.expect("a sound index");
    assert_eq!(found(engine, &phrase(Content, "second")).await, "h");
    assert!(engine.bytes().await.expect("a size") > 0);
    engine.reset().await.expect("a reset");
    assert_eq!(found(engine, &everything()).await, "");
}

async fn texts_come_back_whole(engine: &dyn Engine) {
    engine.reset().await.expect("a reset");
    for text in
        ["€".repeat(700_000), "a\0\n\"\\😀".to_owned(), "x".repeat(4097), String::new(), "é".repeat(9000)]
    {
        let record = format!("{{\"bytes\":{}}}", text.len());
        let document = Document { record: record.clone(), text: text.clone(), ..document("a/ é", "k", "") };
        engine.commit(vec![put(document)], Vec::new()).await.expect("a commit");
        let ids = ["none", "a/ é", "a/ é"].map(str::to_owned);
        let pair = Some((record.clone(), text));
        assert!(engine.texts(&ids).await.expect("texts") == [None, pair.clone(), pair], "{record}");
        assert_eq!(engine.records(&ids[..2]).await.expect("records"), [None, Some(record.clone())]);
        let hits = engine.search(&keywords("k"), Order::Relevance, 0, 9).await.expect("a search");
        assert_eq!(hits.into_iter().map(|hit| hit.record).collect::<Vec<_>>(), [record]);
    }
    let changes = vec![
        Change::DeleteAll { with: "k".to_owned(), unless: None },
        put(Document { record: String::new(), ..document("a/ é", "", "short") }),
    ];
    engine.commit(changes, Vec::new()).await.expect("a commit");
    let texts = engine.texts(&["a/ é".to_owned()]).await.expect("texts");
    assert_eq!(texts, [Some((String::new(), "short".to_owned()))]);
    assert_eq!(engine.records(&[]).await.expect("records"), []);
}

async fn many_documents_are_paged(engine: &dyn Engine) {
    let ids: Vec<_> = (0..2100).map(|number| format!("n{number}")).collect();
    fill(engine, ids.iter().map(|id| document(id, id, "same"))).await;
    let records: Vec<_> = ids.iter().map(|id| Some(format!("record of {id}"))).collect();
    assert_eq!(engine.records(&ids).await.expect("records"), records);

    // Equal documents are in the order of their IDs' checksums.
    let query = all(&[phrase(Content, "same")], &[], &[Query::Keywords(ids.clone())], &[]);
    let mut expected = ids;
    expected.sort_by_key(|id| {
        std::cmp::Reverse(crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, id.as_bytes()))
    });
    for (skip, limit) in [(0, 30), (30, 30), (2090, 30), (5, 0), (WINDOW_MAX - 1, 30), (usize::MAX, 30)] {
        let hits = engine.search(&query, Order::Relevance, skip, limit).await.expect("a search");
        assert!(hits.iter().map(|hit| &hit.id).eq(expected.iter().skip(skip).take(limit)), "{skip} {limit}");
    }
}
