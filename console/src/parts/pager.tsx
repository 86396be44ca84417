// The buttons below a list that is read in pages.

interface Props {
  /** Where each page up to the present one begins. */
  pages: string[];
  next?: string;
  onChange: (pages: string[]) => void;
}

/** The buttons are not disabled while a page loads, because they would lose the focus. */
export function Pager({ pages, next, onChange }: Props) {
  return (
    <span class="tools">
      <button
        type="button"
        aria-disabled={pages.length < 2}
        onClick={() => pages.length > 1 && onChange(pages.slice(0, -1))}
      >
        Previous
      </button>
      <button type="button" aria-disabled={!next} onClick={() => next && onChange([...pages, next])}>
        Next
      </button>
    </span>
  );
}
