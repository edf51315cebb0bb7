//! Draws a report, and holds what the keys have chosen.

use super::report::{Panel, Report};
use crate::failure::Failure;
use ottla_wire::explain::escape_line;
use ratatui::Frame;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::layout::Constraint::{Fill, Length, Min};
use ratatui::layout::{Layout, Rect};
use ratatui::style::Stylize;
use ratatui::text::Line;
use ratatui::widgets::{Block, Borders, Paragraph, RenderDirection, Row, Sparkline, Table, Wrap};
use std::collections::VecDeque;
use std::ops::ControlFlow;

/// The chart has one sample in each column of the terminal.
const HISTORY_SAMPLES: usize = 1000;
/// From this width on, the tables stand in two columns.
const WIDE_COLUMNS: u16 = 130;
const KEYS: &str = "q quit   1-4 one table   0 all tables   ↑↓ scroll   p pause";

pub(super) struct View {
    cluster: String,
    report: Report,
    /// Records per second, the newest first.
    history: VecDeque<u64>,
    /// Why the last sample failed.
    failure: Option<String>,
    /// The index of the only panel that is shown.
    zoom: Option<usize>,
    scroll_rows: usize,
    is_paused: bool,
}

impl View {
    pub(super) fn new(cluster: String, report: Report) -> View {
        View {
            cluster,
            report,
            history: VecDeque::new(),
            failure: None,
            zoom: None,
            scroll_rows: 0,
            is_paused: false,
        }
    }

    pub(super) fn update(&mut self, report: Result<Report, &Failure>) {
        self.failure = report.as_ref().err().map(ToString::to_string);
        if let (Ok(report), false) = (report, self.is_paused) {
            self.history.push_front(report.records_per_second);
            self.history.truncate(HISTORY_SAMPLES);
            self.report = report;
        }
    }

    /// Breaks if the key quits.
    pub(super) fn handle_key(&mut self, key: KeyEvent) -> ControlFlow<()> {
        match key.code {
            KeyCode::Char('q') => return ControlFlow::Break(()),
            KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return ControlFlow::Break(());
            }
            KeyCode::Char(digit @ '1'..='4') => {
                self.zoom = Some(digit as usize - '1' as usize);
                self.scroll_rows = 0;
            }
            KeyCode::Char('0') | KeyCode::Esc => (self.zoom, self.scroll_rows) = (None, 0),
            KeyCode::Char('p' | ' ') => self.is_paused = !self.is_paused,
            KeyCode::Down | KeyCode::Char('j') => self.scroll_rows += 1,
            KeyCode::Up | KeyCode::Char('k') => self.scroll_rows = self.scroll_rows.saturating_sub(1),
            _ => {}
        }
        ControlFlow::Continue(())
    }

    pub(super) fn draw(&mut self, frame: &mut Frame<'_>) {
        let chart_rows = (frame.area().height / 12).min(4);
        let [head, chart, body, foot] =
            Layout::vertical([Length(1), Length(chart_rows), Fill(1), Length(1)]).areas(frame.area());
        let history: Vec<u64> = self.history.iter().copied().take(chart.width.into()).collect();
        frame.render_widget(self.headline(history.iter().copied().max().unwrap_or(0)), head);
        frame.render_widget(
            Sparkline::default().data(history).direction(RenderDirection::RightToLeft).cyan(),
            chart,
        );
        frame.render_widget(KEYS.dim(), foot);
        let areas: Vec<Rect> = match self.zoom {
            Some(_) => vec![body],
            None if body.width < WIDE_COLUMNS => Layout::vertical([Fill(1); 4]).split(body).to_vec(),
            None => {
                let halves = |row: &Rect| Layout::horizontal([Fill(1); 2]).spacing(3).areas::<2>(*row);
                Layout::vertical([Fill(1); 2]).split(body).iter().flat_map(halves).collect()
            }
        };
        let panels = (1..).zip(&self.report.panels).skip(self.zoom.unwrap_or(0)).zip(areas);
        let scrolled =
            panels.map(|((number, panel), area)| draw_panel(frame, area, number, panel, self.scroll_rows));
        self.scroll_rows = scrolled.max().unwrap_or(0);
    }

    fn headline(&self, peak: u64) -> Line<'_> {
        if let Some(failure) = &self.failure {
            return Line::from(format!("outdated, retrying: {}", escape_line(failure))).red().bold();
        }
        Line::from(vec![
            "ottla top".bold(),
            format!(
                "   {}   {} records/s, peak {peak}   ",
                escape_line(&self.cluster),
                self.report.records_per_second
            )
            .into(),
            if self.is_paused { "paused".yellow() } else { "".into() },
        ])
    }
}

/// Returns the number of rows that were scrolled out of view.
fn draw_panel(frame: &mut Frame<'_>, area: Rect, number: usize, panel: &Panel, scroll_rows: usize) -> usize {
    let headings = panel.headings();
    let rows = panel.cells();
    let block = Block::new()
        .borders(Borders::TOP)
        .title(format!("{number} {} ({}) ", panel.title, rows.len()).cyan().bold());
    if let Some(problem) = &panel.problem {
        frame
            .render_widget(Paragraph::new(escape_line(problem)).wrap(Wrap { trim: true }).block(block), area);
        return 0;
    }
    let visible = usize::from(area.height.saturating_sub(2));
    let skipped = scroll_rows.min(rows.len().saturating_sub(visible));
    // The name gets the remaining width, so a long name cannot hide the numbers.
    let widths = (0..headings.len()).map(|column| {
        let longest = rows.iter().chain([&headings]).map(|row| row[column].len()).max().unwrap_or(0);
        if column == 0 { Min(12) } else { Length(longest.min(usize::from(area.width / 3)) as u16) }
    });
    let table = Table::new(rows.iter().skip(skipped).take(visible).map(|cells| row(cells)), widths);
    frame.render_widget(table.header(row(&headings).bold()).column_spacing(2).block(block), area);
    skipped
}

fn row(cells: &[String]) -> Row<'_> {
    let lines = cells.iter().map(|cell| Line::from(escape_line(cell))).enumerate();
    Row::new(lines.map(|(column, line)| if column == 0 { line } else { line.right_aligned() }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::top::sample::Sample;
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;
    use serde_json::json;
    use std::time::Instant;

    fn report(group: &str) -> Report {
        let sample = Sample {
            at: Instant::now(),
            ends: (0..50).map(|number| (format!("topic-{number:02}"), 0)).collect(),
            groups: vec![json!({ "group": group, "lag": 4711 })],
            transactions: Vec::new(),
            metrics: Err("no metrics".to_owned()),
        };
        Report::between(&sample, &sample)
    }

    fn screen(view: &mut View, keys: &str, (width, height): (u16, u16)) -> String {
        keys.chars().for_each(|key| assert!(view.handle_key(KeyCode::Char(key).into()).is_continue()));
        let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
        terminal
            .draw(|frame| view.draw(frame))
            .unwrap()
            .buffer
            .content
            .iter()
            .map(|cell| cell.symbol())
            .collect()
    }

    #[test]
    fn a_hostile_name_is_escaped_and_hides_no_number_at_any_size() {
        let mut view = View::new("b:1".to_owned(), report(&"\u{1b}[2J\u{202e}".repeat(3000)));
        for size in [(80, 24), (200, 50)] {
            let text = screen(&mut view, "", size);
            assert!(
                [r"\u{1b}[2J\u{202e}", "4711", "topic-00", "no metrics"]
                    .iter()
                    .all(|part| text.contains(part)),
                "{text}"
            );
        }
        for size in [(0, 0), (1, 1), (5, 40), (200, 3)] {
            assert!(!screen(&mut view, "j", size).contains('\u{1b}'));
        }
    }

    #[test]
    fn keys_zoom_scroll_pause_and_quit() {
        let mut view = View::new("b:1".to_owned(), report("first"));
        let text = screen(&mut view, &format!("1{}", "j".repeat(99)), (80, 24));
        assert!(text.contains("topic-49") && !text.contains("topic-00") && !text.contains("first"), "{text}");
        assert!(!screen(&mut view, "kp", (80, 24)).contains("topic-49"));
        view.update(Ok(report("second")));
        assert!(screen(&mut view, "0p", (80, 24)).contains("first"));
        view.update(Ok(report("third")));
        view.update(Err(&Failure::new("broker down")));
        let text = screen(&mut view, "", (80, 24));
        assert!(text.contains("third") && text.contains("broker down"), "{text}");
        assert!(view.handle_key(KeyCode::Char('q').into()).is_break());
    }
}
