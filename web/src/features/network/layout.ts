/** The size of a node's card on the map, in pixels. */
export const CARD = { width: 216, height: 96 };

/** The map shows this node and at most three rings of peers. */
export const MAX_MAP_NODES = 49;

const FIRST_RING_SIZE = 8;
const RADIUS = { x: 370, y: 190 };
const PADDING = 24;

interface Point {
  x: number;
  y: number;
}

/** Return the centers of `count` cards: the first at the origin, and the others on elliptical rings around it. */
export function placeCards(count: number, isPortrait: boolean): Point[] {
  const points = [{ x: 0, y: 0 }];
  for (let ring = 1; points.length < count; ring++) {
    const size = Math.min(count - points.length, ring * FIRST_RING_SIZE);
    // Outer rings are turned, so that their links pass between the inner cards where they can.
    const start = (isPortrait ? Math.PI / 2 : 0) + (ring > 1 ? Math.PI / size : 0);
    for (let slot = 0; slot < size; slot++) {
      const angle = start + (2 * Math.PI * slot) / size;
      points.push({ x: Math.cos(angle) * RADIUS.x * ring, y: Math.sin(angle) * RADIUS.y * ring });
    }
  }
  return points;
}

/** Return the viewport that centers the cards in an area without enlarging them. */
export function fitCards(centers: readonly Point[], area: { width: number; height: number }) {
  const measure = (values: number[], size: number) => {
    const [low, high] = [Math.min(...values), Math.max(...values)];
    return { middle: (low + high) / 2, length: high - low + size + 2 * PADDING };
  };
  const across = measure(
    centers.map(({ x }) => x),
    CARD.width,
  );
  const down = measure(
    centers.map(({ y }) => y),
    CARD.height,
  );
  const zoom = Math.min(1, area.width / across.length, area.height / down.length);
  return { zoom, x: area.width / 2 - across.middle * zoom, y: area.height / 2 - down.middle * zoom };
}
