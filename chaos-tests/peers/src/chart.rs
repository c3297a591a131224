//! Draws the ratios as an SVG bar chart with a logarithmic axis. Bars start at 1x.
//!
//! The chart has its own white background. An image cannot know the color of its page, and no text color has enough
//! contrast on both white and black.

const WIDTH: f64 = 890.0;
const MARGIN: f64 = 24.0;
const AGAINST_X: f64 = 376.0;
const PLOT_LEFT: f64 = 526.0;
const PLOT_RIGHT: f64 = 826.0;
const PLOT_TOP: f64 = 76.0;
const ROW_HEIGHT: f64 = 24.0;
const BAR_HEIGHT: f64 = 14.0;

/// The most intervals between labeled ticks that fit the plot's width.
const TICK_INTERVALS_MAX: i32 = 7;

const TEXT: &str = "#1f2328";
const MUTED: &str = "#59636e";
const GRID: &str = "#d8dee4";
const FASTER: &str = "#2a72c8";
const SLOWER: &str = "#d9730d";

pub struct Bar<'a> {
    pub label: &'a str,
    pub against: &'a str,
    pub ratio: f64,
}

/// An axis from `2^low` to `2^high`. It includes at least 0.5x and 2x.
struct Axis {
    low: i32,
    high: i32,
}

impl Axis {
    fn covering(bars: &[Bar]) -> Self {
        let exponents = || bars.iter().map(|bar| bar.ratio.log2());
        Self {
            low: exponents().fold(-1.0, f64::min).floor() as i32,
            high: exponents().fold(1.0, f64::max).ceil() as i32,
        }
    }

    fn x(&self, ratio: f64) -> f64 {
        let share = (ratio.log2() - f64::from(self.low)) / f64::from(self.high - self.low);
        PLOT_LEFT + share * (PLOT_RIGHT - PLOT_LEFT)
    }

    fn ticks(&self) -> impl Iterator<Item = f64> {
        let step = (self.high - self.low - 1) / TICK_INTERVALS_MAX + 1;
        (self.low..=self.high)
            .filter(move |exponent| exponent % step == 0)
            .map(|exponent| 2f64.powi(exponent))
    }
}

pub fn render(title: &str, subtitle: &str, bars: &[Bar]) -> String {
    let axis = Axis::covering(bars);
    let bottom = PLOT_TOP + ROW_HEIGHT * bars.len() as f64;
    let height = bottom + 56.0;
    let vertical = |ratio: f64, color: &str| {
        format!(r#"<path d="M{:.1} {PLOT_TOP}V{bottom}" stroke="{color}"/>"#, axis.x(ratio))
    };
    let mut elements = vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" role="img" font-family="Helvetica, Arial, sans-serif" font-size="13">"#
        ),
        format!("<title>{}</title>", escape(title)),
        r#"<rect width="100%" height="100%" rx="8" fill="white"/>"#.to_owned(),
        format!(r#"<g font-size="17" font-weight="bold">{}</g>"#, text(MARGIN, 34.0, "start", TEXT, title)),
        text(MARGIN, 55.0, "start", MUTED, subtitle),
        text(axis.x(1.0) - 8.0, bottom + 38.0, "end", MUTED, "slower"),
        text(axis.x(1.0) + 8.0, bottom + 38.0, "start", MUTED, "faster (log scale)"),
    ];
    for tick in axis.ticks() {
        elements.push(vertical(tick, GRID));
        elements.push(text(axis.x(tick), bottom + 18.0, "middle", MUTED, &format!("{tick}x")));
    }
    for (index, bar) in bars.iter().enumerate() {
        elements.extend(row(&axis, bar, PLOT_TOP + ROW_HEIGHT * (index as f64 + 0.5)));
    }
    elements.extend([vertical(1.0, TEXT), "</svg>\n".to_owned()]);
    elements.join("\n")
}

fn row(axis: &Axis, bar: &Bar, middle: f64) -> [String; 4] {
    let (one, end, baseline) = (axis.x(1.0), axis.x(bar.ratio), middle + 4.5);
    let (color, value_x, anchor) =
        if bar.ratio >= 1.0 { (FASTER, end + 6.0, "start") } else { (SLOWER, end - 6.0, "end") };
    let (left, top, width) = (one.min(end), middle - BAR_HEIGHT / 2.0, (end - one).abs());
    [
        text(MARGIN, baseline, "start", TEXT, bar.label),
        text(AGAINST_X, baseline, "start", MUTED, &format!("vs {}", bar.against)),
        format!(r#"<rect x="{left:.1}" y="{top}" width="{width:.1}" height="{BAR_HEIGHT}" fill="{color}"/>"#),
        // The white outline keeps grid lines out of the digits.
        format!(
            r#"<g stroke="white" stroke-width="4" paint-order="stroke">{}</g>"#,
            text(value_x, baseline, anchor, TEXT, &format!("{:.2}x", bar.ratio))
        ),
    ]
}

fn text(x: f64, y: f64, anchor: &str, color: &str, content: &str) -> String {
    format!(r#"<text x="{x:.1}" y="{y:.1}" text-anchor="{anchor}" fill="{color}">{}</text>"#, escape(content))
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_axis_is_logarithmic_and_covers_all_bars() {
        let axis = Axis::covering(&[0.3, 3.0].map(|ratio| Bar { label: "", against: "", ratio }));
        assert_eq!(axis.ticks().collect::<Vec<_>>(), [0.25, 0.5, 1.0, 2.0, 4.0]);
        assert_eq!(
            [0.25, 1.0, 4.0].map(|ratio| axis.x(ratio)),
            [PLOT_LEFT, PLOT_LEFT.midpoint(PLOT_RIGHT), PLOT_RIGHT]
        );
    }
}
