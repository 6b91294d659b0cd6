//! One line chart for each resource, with a line for each machine. Pure.

use super::svg::{colour, escaped, line, picture, text};
use crate::nemesis::evidence::Evidence;
use crate::nemesis::resources::{KINDS, Sample};

const LEFT: f64 = 50.0;
const WIDTH: f64 = 1150.0;
const BOTTOM: f64 = 140.0;
const HEIGHT: f64 = 115.0;
pub const SERVERS: &str = "#777";

pub fn charts(seen: &Evidence) -> String {
    (0..KINDS.len()).map(|kind| chart(seen, kind)).collect()
}

fn chart(seen: &Evidence, kind: usize) -> String {
    let peak = seen.resources.values().flatten().map(|it| it.1[kind].ceil()).fold(1.0, f64::max);
    let (name, length) = (KINDS[kind].0, seen.seconds(seen.to).max(1.0));
    let mut content = text(LEFT, 14.0, "start", "lane", name);
    content += &text(LEFT + WIDTH, BOTTOM + 14.0, "end", "small", &format!("{:.1} minutes", length / 60.0));
    for (y, value) in [(BOTTOM, 0.0), (BOTTOM - HEIGHT, peak)] {
        content +=
            &(line(LEFT, y, LEFT + WIDTH, y, "grid") + &text(LEFT - 6.0, y + 4.0, "end", "small", &value.to_string()));
    }
    for (machine, samples) in &seen.resources {
        let point = |it: &Sample| {
            format!("{:.1},{:.1} ", LEFT + WIDTH * seen.seconds(it.0) / length, BOTTOM - HEIGHT * it.1[kind] / peak)
        };
        let stroke = if seen.directors.contains(machine) { colour(&seen.directors, machine) } else { SERVERS };
        let (points, title): (String, _) = (samples.iter().map(point).collect(), escaped(machine));
        content += &format!(
            "<polyline points=\"{points}\" fill=\"none\" stroke=\"{stroke}\"><title>{title}</title></polyline>\n"
        );
    }
    picture(LEFT + WIDTH, BOTTOM + 20.0, name, &content)
}
