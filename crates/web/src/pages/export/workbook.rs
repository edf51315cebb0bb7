//! An export as an Excel workbook. Its cells have types, so a spreadsheet keeps a key such as `00123` as text.

use crate::error::HttpError;
use axum::http::StatusCode;
use ottla_sync::Mutex;
use rust_xlsxwriter::{Format, XlsxError};
use std::io::{self, Write};
use std::sync::Arc;

/// The limits of Excel. Further records go to another sheet, and a longer text continues in the next row.
const MAX_ROWS: u32 = 1_048_576;
const MAX_CELL_BYTES: usize = 32_767;
/// The text of a sheet. Even if all of it is escaped, the sheet stays below the 4 GiB of a plain zip entry.
const MAX_SHEET_BYTES: usize = 256 << 20;
const COLUMN_WIDTHS: [u8; 7] = [20, 9, 12, 25, 24, 80, 40];
const FIRST_TEXT_COLUMN: u16 = 4;

pub(super) struct Workbook {
    file: rust_xlsxwriter::Workbook,
    output: Output,
    heading: &'static [&'static str],
    /// Keeps a cell as text when the user edits it.
    text_format: Format,
    sheets: usize,
    next_row: u32,
    sheet_bytes: usize,
}

/// The bytes of the file that have not been sent yet.
#[derive(Clone, Default)]
struct Output(Arc<Mutex<Vec<u8>>>);

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Workbook {
    pub(super) fn new(heading: &'static [&'static str]) -> Result<Workbook, HttpError> {
        let mut workbook = Workbook {
            file: rust_xlsxwriter::Workbook::new(),
            output: Output::default(),
            heading,
            text_format: Format::new().set_num_format("@"),
            sheets: 0,
            next_row: 0,
            sheet_bytes: 0,
        };
        workbook.file.save_to_writer_start(workbook.output.clone())?;
        workbook.add_sheet()?;
        Ok(workbook)
    }

    fn add_sheet(&mut self) -> Result<(), XlsxError> {
        let sheet = self.file.add_worksheet_with_streaming()?.set_freeze_panes(1, 0)?;
        for (column, width) in (0..).zip(COLUMN_WIDTHS) {
            sheet.set_column_width(column, width)?;
        }
        sheet.write_row(0, 0, self.heading.iter().copied())?;
        self.sheets += 1;
        self.next_row = 1;
        self.sheet_bytes = 0;
        Ok(())
    }

    pub(super) fn add(
        &mut self,
        topic: &str,
        partition: i32,
        offset: i64,
        time: &str,
        texts: &[String; 3],
    ) -> Result<(), XlsxError> {
        let mut rest = texts.each_ref().map(String::as_str);
        loop {
            if self.next_row == MAX_ROWS || self.sheet_bytes >= MAX_SHEET_BYTES {
                self.add_sheet()?;
            }
            let row = self.next_row;
            let sheet = self.file.worksheet_from_index(self.sheets - 1)?;
            sheet.write_string(row, 0, topic)?.write_number(row, 1, partition)?;
            sheet.write_number(row, 2, offset as f64)?.write_string(row, 3, time)?;
            for (column, text) in (FIRST_TEXT_COLUMN..).zip(&mut rest) {
                let (cell, more) = text.split_at(text.floor_char_boundary(MAX_CELL_BYTES));
                sheet.write_string_with_format(row, column, cell, &self.text_format)?;
                self.sheet_bytes += cell.len();
                *text = more;
            }
            self.next_row += 1;
            if rest.iter().all(|text| text.is_empty()) {
                return Ok(());
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.output.0.lock().len()
    }

    pub(super) fn take(&mut self, is_last: bool) -> Result<Vec<u8>, HttpError> {
        if is_last {
            self.file.save_to_writer_finish()?;
        }
        Ok(std::mem::take(&mut self.output.0.lock()))
    }
}

impl From<XlsxError> for HttpError {
    fn from(error: XlsxError) -> HttpError {
        HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, format!("the workbook cannot be written: {error}"))
    }
}
