//! CSV that opens correctly in a spreadsheet, and in which users' text stays text. The pages use `shared/spreadsheet.ts`.

/// Characters with which a formula begins.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

pub(crate) fn spreadsheet(rows: impl IntoIterator<Item = Vec<String>>) -> String {
    // Excel reads a file as UTF-8 only with the byte order mark.
    let mut file = String::from('\u{feff}');
    for row in rows {
        let cells: Vec<String> = row.iter().map(|text| cell(text)).collect();
        file.push_str(&cells.join(","));
        file.push_str("\r\n");
    }
    file
}

/// A spreadsheet that expects another separator ignores the quotes and splits the text, so a cell may begin after any separator.
/// Control characters become `?`, because the output may go to a terminal.
fn cell(text: &str) -> String {
    let mut cell = String::from('"');
    let mut may_begin_cell = true;
    for letter in text.chars() {
        let letter = if letter.is_control() { '?' } else { letter };
        if may_begin_cell && FORMULA_STARTS.contains(&letter) {
            cell.push('\'');
        }
        if letter == '"' {
            cell.push('"');
        }

        cell.push(letter);

        let is_padding = letter.is_whitespace() || letter == '"';
        may_begin_cell = matches!(letter, ',' | ';') || (may_begin_cell && is_padding);
    }

    cell.push('"');
    cell
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_and_control_characters_become_text() {
        assert_eq!(cell("=1+1"), r#""'=1+1""#);
        assert_eq!(cell("a; \"@b"), r#""a; ""'@b""#);
        assert_eq!(cell("a-b\u{1b}[2J\n=1"), r#""a-b?[2J?=1""#);
    }
}
