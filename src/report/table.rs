//! Formats plain text tables with aligned columns.

use super::sanitize::sanitize_line;

/// Formats `rows` below `headings`, with two spaces between columns and no trailing whitespace.
pub fn format_table(headings: &[&str], rows: &[Vec<String>]) -> String {
    let header_row: Vec<String> = headings.iter().map(|head| (*head).to_owned()).collect();
    let all: Vec<Vec<String>> = std::iter::once(&header_row)
        .chain(rows)
        .map(|row| row.iter().map(|cell| sanitize_line(cell)).collect())
        .collect();
    let width = |column: usize| {
        all.iter().filter_map(|row| row.get(column)).map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let mut text = String::new();
    for row in &all {
        let cells: Vec<String> =
            row.iter().enumerate().map(|(column, cell)| format!("{cell:<0$}", width(column))).collect();
        text.push_str(cells.join("  ").trim_end());
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn columns_line_up() {
        let rows = [vec!["nöde1".to_owned(), "leader".to_owned()], vec!["n2".to_owned(), String::new()]];
        let text = super::format_table(&["HOST", "ROLE"], &rows);
        assert_eq!(text, "HOST   ROLE\nnöde1  leader\nn2\n");
    }
}
