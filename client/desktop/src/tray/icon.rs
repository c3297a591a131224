//! Draws the tray icon: a colored disc with a symbol, so that the state does not depend on color alone.

use super::view::State;

pub const SIZE: u32 = 32;

const RADIUS: f32 = 15.0;
const STROKE_RADIUS: f32 = 1.9;

/// A line from (x, y) to (x, y).
type Line = [f32; 4];

fn design(state: State) -> ([u8; 3], &'static [Line]) {
    match state {
        State::Synced => ([0x1a, 0x7f, 0x4b], &[[9.5, 16.5, 14.0, 21.0], [14.0, 21.0, 22.5, 11.5]]),
        State::Syncing => (
            [0x1f, 0x6f, 0xd6],
            &[
                [10.5, 13.0, 16.0, 8.0],
                [16.0, 8.0, 21.5, 13.0],
                [10.5, 19.0, 16.0, 24.0],
                [16.0, 24.0, 21.5, 19.0],
            ],
        ),
        State::Paused => ([0x6b, 0x72, 0x80], &[[12.5, 10.5, 12.5, 21.5], [19.5, 10.5, 19.5, 21.5]]),
        State::Offline => ([0x6b, 0x72, 0x80], &[[11.0, 11.0, 21.0, 21.0], [21.0, 11.0, 11.0, 21.0]]),
        State::Attention => ([0xc9, 0x3c, 0x20], &[[16.0, 8.5, 16.0, 17.5], [16.0, 23.0, 16.0, 23.2]]),
    }
}

/// `f32::hypot` would link a symbol of glibc 2.35, and `hf` must load on 2.34.
fn length(x: f32, y: f32) -> f32 {
    (x * x + y * y).sqrt()
}

fn distance([x, y]: [f32; 2], [from_x, from_y, to_x, to_y]: Line) -> f32 {
    let (dx, dy) = (to_x - from_x, to_y - from_y);
    let along = (((x - from_x) * dx + (y - from_y) * dy) / (dx * dx + dy * dy)).clamp(0.0, 1.0);
    length(x - from_x - along * dx, y - from_y - along * dy)
}

/// The pixels as red, green, blue and alpha.
pub fn pixels(state: State) -> impl Iterator<Item = [u8; 4]> {
    let ((color, lines), center) = (design(state), SIZE as f32 / 2.0);
    let coverage = |radius: f32, distance: f32| (radius + 0.5 - distance).clamp(0.0, 1.0);
    (0..SIZE * SIZE).map(move |index| {
        let point = [(index % SIZE) as f32 + 0.5, (index / SIZE) as f32 + 0.5];
        let white =
            lines.iter().map(|line| coverage(STROKE_RADIUS, distance(point, *line))).fold(0.0, f32::max);
        let [red, green, blue] = color.map(|channel| channel + (f32::from(255 - channel) * white) as u8);
        [red, green, blue, (255.0 * coverage(RADIUS, length(point[0] - center, point[1] - center))) as u8]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_icon_is_a_disc_with_a_white_symbol() {
        let pixels: Vec<[u8; 4]> = pixels(State::Offline).collect();
        let at = |x: u32, y: u32| pixels[(y * SIZE + x) as usize];
        assert_eq!(at(3, 3)[3], 0, "a corner is transparent");
        assert_eq!(at(16, 3), [0x6b, 0x72, 0x80, 255]);
        assert_eq!(at(16, 16), [255; 4]);
    }
}
