import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";

/** The height in pixels of the beginning of a card. */
const beginning = 120;

/** Scrolls to a card that the user has opened, unless its beginning is on the screen. */
export function Revealed({ children }: { children: ComponentChildren }) {
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const top = box.current?.getBoundingClientRect().top ?? 0;
    // The heat map stays in view while the user moves in it with the keyboard.
    if (document.activeElement?.matches(".heat-cells:focus-visible")) return;
    if (top < 0 || top > innerHeight - beginning) box.current?.scrollIntoView({ block: "center" });
  }, []);
  return (
    <div ref={box} class="revealed">
      {children}
    </div>
  );
}
