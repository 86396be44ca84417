const circle = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 1 0 0-12.5";

// Each state has a shape of its own, so that no meaning depends on color.
const paths = {
  good: `${circle}M5.3 8.2l1.9 1.9l3.5-3.9`,
  info: `${circle}M8 7.5v3.3M8 5.2v.1`,
  idle: `${circle}M5.5 8h5`,
  warning: "M8 2l6.5 11.5h-13zM8 6.6v3M8 11.6v.1",
  critical: "M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65h-5.2l-3.65-3.65v-5.2zM6 6l4 4M10 6l-4 4",
  copy: "M6 6h7.5v7.5h-7.5zM10 3.5v-1h-7.5v7.5h1",
  copied: "M3 8.5l3.2 3.2l6.8-7.4",
  dark: "M13.5 9.6a5.8 5.8 0 1 1-7.1-7.1a4.7 4.7 0 0 0 7.1 7.1",
  light:
    "M8 5.3a2.7 2.7 0 1 0 0 5.4a2.7 2.7 0 1 0 0-5.4M8 1.5v1M8 13.5v1M1.5 8h1M13.5 8h1M3.4 3.4l.7.7M11.9 11.9l.7.7M3.4 12.6l.7-.7M11.9 4.1l.7-.7",
};

export function Icon({ name }: { name: keyof typeof paths }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
