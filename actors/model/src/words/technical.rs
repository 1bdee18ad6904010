//! The second step of analysis: tells the punctuation of technical terms from that of prose and markup.

use super::WORD_CHARS_MAX;
use super::pieces::{Kind, Piece};
use std::ops::Range;

/// The signs that count between two words, as in `max_age` and `ada@example.org`.
const JOINING: &[u8] = b"./\\#$+-_:@=";
/// The signs that can start a term, as in `--force` and `.NET`.
const LEADING: &[u8] = b"./\\#$+-";

/// Makes one word of `C++`, of `C#`, and of a number with dots. Their parts mean something else.
pub(super) fn joined(pieces: Vec<Piece>) -> Vec<Piece> {
    let may_join = |piece: &Piece| matches!(sign(piece), b'+' | b'#' | b'0'..=b'9');
    if !pieces.iter().any(may_join) {
        return pieces;
    }

    let mut done: Vec<Piece> = Vec::with_capacity(pieces.len());
    let mut pieces = pieces.into_iter().peekable();
    while let Some(piece) = pieces.next() {
        let is_attached =
            |last: &&mut Piece| piece.kind == Kind::Sign && last.kind == Kind::Word && last.touches(&piece);
        let Some(last) = done.last_mut().filter(is_attached) else {
            done.push(piece);
            continue;
        };

        let next = pieces.peek().filter(|next| piece.touches(next)).map_or("", |next| &next.text);
        let has_room = last.text.len() + next.len() < WORD_CHARS_MAX;
        match (last.text.as_bytes(), sign(&piece), next.bytes().next().unwrap_or_default()) {
            ([b'a'..=b'z'], b'+', b'+') => {
                last.text.push_str("++");
                last.span.end = pieces.next().unwrap_or(piece).span.end;
            }
            ([b'a'..=b'z'], b'#', next) if !next.is_ascii_alphabetic() => {
                last.text.push('#');
                last.span.end = piece.span.end;
            }
            ([.., b'0'..=b'9'], b'.', b'0'..=b'9') if has_room => {
                let parts = done.pop().zip(pieces.next()).map(|(left, right)| around_number(left, right));
                done.extend(parts.into_iter().flatten().filter(|part| !part.text.is_empty()));
            }
            _ => done.push(piece),
        }
    }
    done
}

/// Regroups the words on both sides of a dot: `v1` and `2rc` become `v`, `1.2` and `rc`.
fn around_number(mut left: Piece, mut right: Piece) -> [Piece; 3] {
    let is_numeric = |char: char| char.is_ascii_digit() || char == '.';
    let mut number = left.text.split_off(left.text.trim_end_matches(is_numeric).len());
    number.push('.');
    number.extend(right.text.drain(..right.text.len() - right.text.trim_start_matches(is_numeric).len()));
    let number = Piece::new(Kind::Word, number, left.span.start..right.span.end);
    [left, number, right]
}

/// Removes all signs that are not part of a technical term.
pub(super) fn without_prose_signs(mut pieces: Vec<Piece>) -> Vec<Piece> {
    let is_joining = |piece: &Piece| piece.kind == Kind::Sign && JOINING.contains(&sign(piece));
    let mut end = 0;
    while let Some(start) = (end..pieces.len()).find(|at| is_joining(&pieces[*at])) {
        let further =
            pieces[start..].windows(2).take_while(|pair| pair[0].touches(&pair[1]) && is_joining(&pair[1]));
        end = start + 1 + further.count();
        let before =
            pieces[..start].last().filter(|word| word.kind == Kind::Word && word.touches(&pieces[start]));
        let after = pieces.get(end).filter(|word| word.kind == Kind::Word && pieces[end - 1].touches(word));
        let signs: Vec<u8> = pieces[start..end].iter().map(sign).collect();
        let kept = significant(before, &signs, after);
        pieces[start..end][kept].iter_mut().for_each(|piece| piece.kind = Kind::Character);
    }
    pieces.retain(|piece| piece.kind != Kind::Sign);
    pieces
}

/// Returns the part of a run of signs that counts, given the words that it touches.
fn significant(before: Option<&Piece>, signs: &[u8], after: Option<&Piece>) -> Range<usize> {
    let is_digit = |char: char| char.is_ascii_digit();
    match (before, signs, after) {
        (Some(_), [b'+', b'+', ..], None) => 0..2,
        (_, _, None) | (_, b"...", _) => 0..0,
        // People write both `dry-run` and `dry run`, but `OPS-12` is a name.
        (Some(before), b"-", Some(after)) => {
            0..usize::from(before.text.ends_with(is_digit) || after.text.starts_with(is_digit))
        }
        (Some(_), _, _) | (_, b"__", _) => 0..signs.len(),
        _ => signs.iter().take_while(|sign| !LEADING.contains(sign)).count()..signs.len(),
    }
}

fn sign(piece: &Piece) -> u8 {
    piece.text.bytes().next().unwrap_or_default()
}
