//! Parser for brace-delimited configuration files, such as those of keepalived and nftables.

use super::Finding;

/// A single statement, or a block with the words that precede its opening brace.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Block {
    pub line: usize,
    pub words: Vec<String>,
    pub children: Vec<Block>,
}

impl Block {
    /// Returns the first word, which is the keyword.
    pub(crate) fn kind(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }

    /// Returns the second word: the name of a block, or the value of a statement.
    pub(crate) fn name(&self) -> &str {
        self.words.get(1).map_or("", String::as_str)
    }

    pub(crate) fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Block> {
        self.children.iter().filter(move |block| block.kind() == kind)
    }

    /// Returns the value of the first child that starts with the keyword `kind`.
    pub(crate) fn get<'a>(&'a self, kind: &'a str) -> Option<&'a str> {
        self.all(kind).next().map(Block::name)
    }
}

/// Splits a line into words, up to the first comment. A quoted string is one word.
fn split_words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quoted) = (Vec::new(), String::new(), false);
    for c in line.chars() {
        match c {
            '"' => quoted = !quoted,
            '#' | '!' if !quoted => break,
            c if c.is_whitespace() && !quoted => words.push(std::mem::take(&mut word)),
            '{' | '}' if !quoted => {
                words.push(std::mem::take(&mut word));
                words.push(c.to_string());
            }
            c => word.push(c),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

/// Parses `text` into a root block whose children are the top-level statements.
pub(crate) fn parse(text: &str) -> Result<Block, Finding> {
    let mut open = vec![Block::default()];
    for (index, line) in text.lines().enumerate() {
        let mut current = Block { line: index + 1, ..Block::default() };
        for word in split_words(line) {
            match word.as_str() {
                "{" => {
                    open.push(std::mem::replace(&mut current, Block { line: index + 1, ..Block::default() }));
                }
                "}" => {
                    append_child(
                        &mut open,
                        std::mem::replace(&mut current, Block { line: index + 1, ..Block::default() }),
                    );
                    let Some(block) = open.pop().filter(|_| !open.is_empty()) else {
                        return Err(Finding::new(
                            index + 1,
                            "unmatched closing brace",
                            "remove the } or add the missing {",
                        ));
                    };
                    append_child(&mut open, block);
                }
                _ => current.words.push(word),
            }
        }
        append_child(&mut open, current);
    }
    match open.pop() {
        Some(root) if open.is_empty() => Ok(root),
        Some(block) => {
            let message = format!("{} is never closed", block.words.join(" "));
            Err(Finding::new(block.line, message, "add the missing }; the file may be truncated"))
        }
        None => Ok(Block::default()),
    }
}

/// Adds `block` to the innermost open block, unless it has no words.
fn append_child(open: &mut [Block], block: Block) {
    if let Some(parent) = open.last_mut().filter(|_| !block.words.is_empty()) {
        parent.children.push(block);
    }
}
