//! Hides the fences and comments of a task list. One that may never have been closed hides nothing.
//!
//! `examples` does not serve here: it keeps a fence below the title, and knows the markup of other formats.

use super::markup::without_bullets;

/// The same lines, with an empty one for each that is hidden. The first line of a block stays: it can be a task with a comment at its end.
pub(super) fn without_fences_and_comments<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let mut kept: Vec<&str> = lines.iter().copied().map(without_leading_comment).collect();
    let mut code_blocks = Vec::new();
    let mut next = 0;
    while let Some(line) = lines.get(next) {
        next += 1;
        let Some(end) = end_of_block(line) else { continue };
        if let Some(length) = length_of_block(&lines[next..], end) {
            let last = next + length;
            kept[next..last].fill("");
            kept[last] = lines[last].rsplit(end).next().unwrap_or_default().trim_start();
            if is_fence(end) && !line.ends_with("md") && !line.ends_with("markdown") {
                code_blocks.push(next..last);
            }
            next = last + 1;
        } else if line.trim() == end {
            // This fence may be an end. Then an earlier one was left open, and has been paired with the start of the next block.
            for block in code_blocks.drain(..) {
                kept[block.clone()].copy_from_slice(&lines[block]);
            }
        }
    }
    kept
}

fn without_leading_comment(line: &str) -> &str {
    let comment = line.trim_start().strip_prefix("<!--").and_then(|rest| rest.split_once("-->"));
    comment.map_or(line, |(_, after)| after.trim_start())
}

/// The number of lines inside. `None` if the next such block begins first.
fn length_of_block(below: &[&str], end: &str) -> Option<usize> {
    for (index, line) in below.iter().enumerate() {
        let begins_comment = end == "-->" && line.split(end).next().is_some_and(|text| text.contains("<!--"));
        if closes(line, end) && !begins_comment {
            return Some(index);
        }
        if begins_comment || end_of_block(line) == Some(end) {
            return None;
        }
    }
    None
}

fn is_fence(end: &str) -> bool {
    end.starts_with(['`', '~'])
}

/// If the line opens a fence, a comment or `<pre>`, the text that closes it.
fn end_of_block(line: &str) -> Option<&str> {
    let text = without_bullets(line);
    for mark in ['`', '~'] {
        let language = text.trim_start_matches(mark);
        let fence = &text[..text.len() - language.len()];
        if fence.len() >= 3 && !language.contains(mark) {
            return Some(fence);
        }
    }
    if text.starts_with("<pre") && !text.contains("</pre>") {
        return Some("</pre>");
    }
    let (before, inside) = text.rsplit_once("<!--")?;
    let is_in_code = before.matches('`').count() % 2 == 1;
    (!is_in_code && !inside.contains("-->")).then_some("-->")
}

fn closes(line: &str, end: &str) -> bool {
    if !is_fence(end) {
        return line.contains(end);
    }
    let text = line.trim_start_matches(['>', ' ', '\t']).trim_end();
    text.starts_with(end) && text.trim_start_matches(['`', '~']).is_empty()
}
