//! A layered layout for small dependency diagrams. Each box is placed below its dependencies, and
//! rows are ordered to reduce edge crossings.

/// The maximum number of boxes in a row. Three fit on a phone screen.
const MAX_BOXES_PER_ROW: usize = 3;
/// The number of passes that reorder each row according to its neighbouring rows.
const SWEEPS: usize = 12;

pub(super) const BOX_SIZE: (f64, f64) = (136.0, 44.0);
const GAP: (f64, f64) = (14.0, 36.0);
/// The width reserved for an edge that passes through a row.
const EDGE_WIDTH: f64 = 10.0;
pub(super) const MARGIN: f64 = 4.0;

pub(super) type Point = (f64, f64);

#[derive(Debug)]
pub(super) struct DiagramLayout {
    /// The midpoint of each box's top edge.
    pub(super) boxes: Vec<Point>,
    /// The points of each edge from a box to a dependent box, with one point per row.
    pub(super) lines: Vec<Vec<Point>>,
    pub(super) size: Point,
}

/// A box, or a placeholder for an edge that passes through a row.
struct LayoutItem {
    x: f64,
    width: f64,
    row: usize,
    /// The connected items in the row above and in the row below.
    neighbors: [Vec<usize>; 2],
}

struct LayoutRows {
    items: Vec<LayoutItem>,
    rows: Vec<Vec<usize>>,
}

/// Lays out a diagram. `needs` lists the dependencies of each box by index.
pub(super) fn compute_layout(needs: &[Vec<usize>]) -> DiagramLayout {
    let items = needs.iter().map(|_| LayoutItem::new(BOX_SIZE.0, 0)).collect();
    let mut all = LayoutRows { items, rows: assign_rows(needs) };
    for (number, row) in all.rows.iter().enumerate() {
        for at in row {
            all.items[*at].row = number;
        }
    }
    let edges = needs.iter().enumerate().flat_map(|(to, needs)| needs.iter().map(move |from| (*from, to)));
    let lines: Vec<Vec<usize>> = edges.map(|(from, to)| all.connect(from, to)).collect();
    for sweep in 0..SWEEPS {
        all.arrange(sweep % 2);
    }
    all.to_layout(needs.len(), &lines)
}

/// Assigns the boxes to rows, each below all its dependencies. Boxes with the longest chain of
/// dependents come first. A cycle is broken where it is encountered.
fn assign_rows(needs: &[Vec<usize>]) -> Vec<Vec<usize>> {
    let mut height = vec![0; needs.len()];
    for _ in needs {
        for (at, below) in needs.iter().enumerate() {
            for need in below {
                height[*need] = height[*need].max(height[at] + 1).min(needs.len());
            }
        }
    }
    let mut rows: Vec<Vec<usize>> = Vec::new();
    let mut open: Vec<usize> = (0..needs.len()).collect();
    open.sort_by_key(|at| std::cmp::Reverse(height[*at]));
    while let Some(first) = open.first().copied() {
        let ready = |at: &usize| needs[*at].iter().all(|need| !open.contains(need));
        let mut row: Vec<usize> = open.iter().copied().filter(ready).take(MAX_BOXES_PER_ROW).collect();
        if row.is_empty() {
            row.push(first);
        }
        open.retain(|at| !row.contains(at));
        rows.push(row);
    }
    rows
}

impl LayoutItem {
    fn new(width: f64, row: usize) -> Self {
        Self { x: 0.0, width, row, neighbors: [Vec::new(), Vec::new()] }
    }
}

impl LayoutRows {
    /// Adds an edge between two boxes, with a placeholder in each row that it passes through, and
    /// returns the items along it.
    fn connect(&mut self, from: usize, to: usize) -> Vec<usize> {
        let mut line = vec![from];
        for row in self.items[from].row + 1..self.items[to].row {
            self.rows[row].push(self.items.len());
            line.push(self.items.len());
            self.items.push(LayoutItem::new(EDGE_WIDTH, row));
        }
        line.push(to);
        for pair in line.windows(2) {
            self.items[pair[0]].neighbors[1].push(pair[1]);
            self.items[pair[1]].neighbors[0].push(pair[0]);
        }
        line
    }

    /// Moves each item as close as possible to the mean position of its neighbours on one side: 0
    /// for the row above, 1 for the row below.
    fn arrange(&mut self, side: usize) {
        let count = self.rows.len();
        for step in 0..count {
            let at = if side == 0 { step } else { count - 1 - step };
            let ideal_x = |item: &usize| {
                let neighbor_xs = self.items[*item].neighbors[side].iter().map(|other| self.items[*other].x);
                let (sum, count) = neighbor_xs.fold((0.0, 0.0), |(sum, count), x| (sum + x, count + 1.0));
                if count > 0.0 { sum / count } else { self.items[*item].x }
            };
            let preferred = self.rows[at].iter().map(|item| (ideal_x(item), *item));
            let (mut row, free): (Vec<_>, Vec<_>) =
                preferred.partition(|(_, item)| !self.is_unconnected(*item));
            // Items with no edge to the neighbouring row are placed directly to the right of the connected
            // items.
            let end = row.iter().map(|(preferred, _)| *preferred).fold(f64::NEG_INFINITY, f64::max);
            row.sort_by(|one, two| one.0.total_cmp(&two.0));
            row.extend(
                free.into_iter()
                    .map(|(preferred, item)| (if end.is_finite() { end } else { preferred }, item)),
            );
            self.position_row(&row);
            self.rows[at] = row.into_iter().map(|(_, item)| item).collect();
        }
    }

    fn is_unconnected(&self, item: usize) -> bool {
        self.items[item].neighbors.iter().all(Vec::is_empty)
    }

    /// Places the items of a row at their preferred positions and pushes overlapping items apart.
    /// Adjacent items share the displacement (isotonic regression).
    fn position_row(&mut self, row: &[(f64, usize)]) {
        let mut end = 0.0;
        let mut groups: Vec<AdjacentItems> = Vec::new();
        for (preferred, item) in row {
            let middle = end + self.items[*item].width / 2.0;
            end += self.items[*item].width + GAP.0;
            let mut group =
                AdjacentItems { sum: preferred - middle, count: 1.0, items: vec![(*item, middle)] };
            while let Some(before) = groups.pop_if(|before| before.start() >= group.start()) {
                group = before.merge(group);
            }
            groups.push(group);
        }
        for group in groups {
            for (item, middle) in &group.items {
                self.items[*item].x = group.start() + middle;
            }
        }
    }

    fn to_layout(&self, boxes: usize, lines: &[Vec<usize>]) -> DiagramLayout {
        let edge = |item: &LayoutItem| item.x - item.width / 2.0;
        let left = self.items.iter().map(edge).fold(f64::INFINITY, f64::min).min(f64::MAX);
        let right = self.items.iter().map(|item| item.x + item.width / 2.0).fold(left, f64::max);
        let mut tops = vec![MARGIN];
        for _ in &self.rows {
            tops.push(tops[tops.len() - 1] + BOX_SIZE.1 + GAP.1);
        }
        let point = |item: &usize| {
            let item = &self.items[*item];
            ((item.x - left + MARGIN).round(), tops[item.row])
        };
        let height = tops[self.rows.len()] - GAP.1 + MARGIN;
        DiagramLayout {
            boxes: (0..boxes).map(|at| point(&at)).collect(),
            lines: lines.iter().map(|line| line.iter().map(point).collect()).collect(),
            size: ((right - left + 2.0 * MARGIN).ceil(), height.max(MARGIN)),
        }
    }
}

/// A sequence of items that touch each other in a row. Each item's centre is relative to a row that starts at
/// 0.
struct AdjacentItems {
    /// The sum, over all items, of the row offset that would put the item at its preferred
    /// position.
    sum: f64,
    count: f64,
    items: Vec<(usize, f64)>,
}

impl AdjacentItems {
    fn start(&self) -> f64 {
        self.sum / self.count
    }

    fn merge(mut self, mut next: Self) -> Self {
        self.items.append(&mut next.items);
        Self { sum: self.sum + next.sum, count: self.count + next.count, items: self.items }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boxes_are_below_their_dependencies_and_do_not_overlap() {
        let needs = [vec![], vec![], vec![], vec![], vec![0, 1], vec![1], vec![4, 5], vec![6, 0], vec![8]];
        let DiagramLayout { boxes, lines, size } = compute_layout(&needs);
        for (at, needs) in needs.iter().enumerate().filter(|(at, _)| *at != 8) {
            assert!(needs.iter().all(|need| boxes[*need].1 < boxes[at].1), "{at}: {boxes:?}");
        }
        for (at, one) in boxes.iter().enumerate() {
            let is_apart =
                |two: &Point| (one.1 - two.1).abs() >= BOX_SIZE.1 || (one.0 - two.0).abs() >= BOX_SIZE.0;
            assert!(boxes[..at].iter().all(is_apart), "{at}: {boxes:?}");
            assert!(
                one.0 >= BOX_SIZE.0 / 2.0
                    && one.0 + BOX_SIZE.0 / 2.0 <= size.0
                    && one.1 + BOX_SIZE.1 <= size.1
            );
        }
        assert_eq!(lines.len(), 8);
        assert_eq!(compute_layout(&[]).boxes, []);
    }
}
