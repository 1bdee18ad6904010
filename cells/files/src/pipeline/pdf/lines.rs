//! Turns a page's glyphs into lines of text in reading order.
//!
//! Lines keep the order in which the page draws them, which follows columns and table cells. Within a line, positions
//! decide, because writers draw each font and each direction separately. Distances are fractions of the font size.

use unicode_bidi::{BidiClass, BidiInfo, Level, bidi_class};

/// A wider gap separates words, and so does a larger overlap.
const WORD_GAP: f32 = 0.13;
const OVERLAP_MAX: f32 = 0.5;
/// A larger step of the baseline starts a line.
const LINE_STEP: f32 = 0.5;
/// A digit that is raised further is a footnote's number or an exponent.
const RAISED_STEP: f32 = 0.25;
/// The widest gap within a letter-spaced word, and the fewest letters by which such a word is recognised.
const LETTER_GAP_MAX: f32 = 0.6;
const SPACED_LETTERS_MIN: usize = 4;
/// The accents that TeX draws as separate glyphs before their letters, and their combining forms.
const ACCENTS: &str = "`´ˆ˜¯˘˙¨˚˝ˇ¸";
const COMBINING_ACCENTS: &str =
    "\u{300}\u{301}\u{302}\u{303}\u{304}\u{306}\u{307}\u{308}\u{30a}\u{30b}\u{30c}\u{327}";

/// A glyph on a page. Its coordinates run along its baseline and across it.
pub(super) struct Glyph {
    pub(super) text: String,
    pub(super) start: f32,
    pub(super) end: f32,
    pub(super) baseline: f32,
    pub(super) size: f32,
    /// The baseline's unit vector.
    pub(super) direction: (f32, f32),
}

impl Glyph {
    fn gap_to(&self, next: &Self) -> f32 {
        (next.start - self.end) / self.size.max(next.size)
    }

    fn step_to(&self, next: &Self) -> f32 {
        (next.baseline - self.baseline).abs() / self.size.max(next.size)
    }

    fn shares_line(&self, next: &Self) -> bool {
        let cosine = self.direction.0 * next.direction.0 + self.direction.1 * next.direction.1;
        cosine > 0.99 && self.step_to(next) <= LINE_STEP
    }

    /// Returns whether the next glyph continues this one's word.
    fn touches(&self, next: &Self) -> bool {
        let smaller = if next.size < self.size { next } else { self };
        let is_note = self.step_to(next) > RAISED_STEP && smaller.text.starts_with(char::is_numeric);
        !is_note && (-OVERLAP_MAX..WORD_GAP).contains(&self.gap_to(next))
    }

    /// Returns whether the other glyph is a copy that makes this one bold or gives it a shadow.
    fn is_doubled_by(&self, other: &Self) -> bool {
        self.text == other.text && (self.start - other.start).abs() < (self.end - self.start) / 2.0
    }
}

/// Returns the lines of a page.
pub(super) fn of(glyphs: Vec<Glyph>) -> Vec<String> {
    with_marks_attached(glyphs).chunk_by_mut(Glyph::shares_line).map(line_text).collect()
}

/// Merges accents and other marks into their letters, since their own positions say nothing about words.
fn with_marks_attached(glyphs: Vec<Glyph>) -> Vec<Glyph> {
    let mut all: Vec<Glyph> = Vec::with_capacity(glyphs.len());
    for mut glyph in glyphs {
        let is_mark = glyph.text.chars().all(|c| bidi_class(c) == BidiClass::NSM);
        // Writers draw Hebrew and Arabic vowel marks before or after their letters. Search ignores these marks.
        if is_mark && glyph.text.contains(|c| ('\u{590}'..'\u{900}').contains(&c)) {
            continue;
        }

        match all.last_mut() {
            Some(last) if is_mark && (!glyph.text.is_empty() || glyph.end <= glyph.start) => {
                last.text.push_str(&glyph.text);
                last.end += glyph.end - glyph.start;
            }
            Some(last) if last.shares_line(&glyph) && last.gap_to(&glyph) < -WORD_GAP => {
                let mut accents = ACCENTS.chars().zip(COMBINING_ACCENTS.chars());
                if let Some((_, mark)) = accents.find(|(accent, _)| last.text.chars().eq([*accent])) {
                    glyph.text = format!("{}{mark}", glyph.text.replace('ı', "i"));
                    *last = glyph;
                } else if !last.is_doubled_by(&glyph) {
                    all.push(glyph);
                }
            }
            _ => all.push(glyph),
        }
    }
    all
}

/// Widens neighbouring letters by their median gap, so that those of a letter-spaced word touch.
fn close_letter_spacing(line: &mut [Glyph]) {
    let are_neighbours = |a: &Glyph, b: &Glyph| {
        (-WORD_GAP..LETTER_GAP_MAX).contains(&a.gap_to(b))
            && [a, b].iter().all(|glyph| glyph.text.starts_with(char::is_alphabetic))
    };
    for letters in line.chunk_by_mut(are_neighbours).filter(|letters| letters.len() >= SPACED_LETTERS_MIN) {
        let mut gaps: Vec<f32> = letters.windows(2).map(|pair| pair[1].start - pair[0].end).collect();
        gaps.sort_by(f32::total_cmp);
        letters.iter_mut().for_each(|letter| letter.end += gaps[(gaps.len() - 1) / 2].max(0.0));
    }
}

fn line_text(line: &mut [Glyph]) -> String {
    close_letter_spacing(line);
    // Sorting whole runs keeps overlapping texts apart.
    let mut runs: Vec<&[Glyph]> = line.chunk_by(|a, b| a.touches(b) && a.start <= b.start).collect();
    runs.sort_by(|a, b| a[0].start.total_cmp(&b[0].start));
    runs.dedup_by(|a, b| a.len() == b.len() && a.iter().zip(*b).all(|(a, b)| a.is_doubled_by(b)));
    let mut pieces = Vec::new();
    let mut last = None::<&Glyph>;
    for glyph in runs.into_iter().flatten() {
        if last.replace(glyph).is_some_and(|last| !last.touches(glyph)) {
            pieces.push(" ");
        }
        // The tatweel only stretches an Arabic word.
        if !["", "\u{640}"].contains(&glyph.text.as_str()) {
            pieces.push(&glyph.text);
        }
    }
    in_reading_order(&pieces)
}

/// Joins the texts of glyphs that are given from left to right. The letters within a ligature keep their order.
fn in_reading_order(pieces: &[&str]) -> String {
    let is_right_to_left = |c: char| match bidi_class(c) {
        BidiClass::R | BidiClass::AL => Some(true),
        BidiClass::L => Some(false),
        _ => None,
    };
    let representative = |piece: &&str| {
        let strong = piece.chars().find(|c| is_right_to_left(*c).is_some());
        strong.or(piece.chars().find(|c| !c.is_whitespace() && !c.is_control())).unwrap_or(' ')
    };
    let visual: String = pieces.iter().map(representative).collect();
    let strong: Vec<bool> = visual.chars().filter_map(is_right_to_left).collect();
    if !strong.contains(&true) {
        return pieces.concat();
    }
    // A PDF does not record a paragraph's direction. The line's ends decide, or else most of its words.
    let words = visual.split(' ').filter_map(|word| word.chars().find_map(is_right_to_left));
    let majority: i32 = words.map(|is_reversed| if is_reversed { 1 } else { -1 }).sum();
    let is_reversed = if strong.first() == strong.last() { strong[0] } else { majority >= 0 };
    let bidi = BidiInfo::new(&visual, Some(if is_reversed { Level::rtl() } else { Level::ltr() }));
    let levels: Vec<Level> = visual.char_indices().map(|(at, _)| bidi.levels[at]).collect();
    BidiInfo::reorder_visual(&levels).into_iter().map(|at| pieces[at]).collect()
}
