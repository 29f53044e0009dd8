const PAPER_URL = "https://raft.github.io/raft.pdf";
const PAPER_TITLE = "In Search of an Understandable Consensus Algorithm (Extended Version)";
const THESIS_URL = "https://github.com/ongardie/dissertation";

/** The documentation site links to the manual with `<link rel="help">`. The standalone page has no such link. */
function manualUrl(): string | undefined {
  return document.querySelector<HTMLLinkElement>('link[rel="help"]')?.href;
}

export function SourceLinks() {
  const manual = manualUrl();
  return (
    <>
      <a href={PAPER_URL} title={PAPER_TITLE}>
        Raft paper
      </a>
      {manual && <a href={manual}>Manual</a>}
    </>
  );
}

/** What the lessons cite, and the differences from the paper that can be seen on this page. */
export function Sources() {
  const manual = manualUrl();
  return (
    <section class="card sources" aria-label="The Raft paper">
      <h2>The Raft paper</h2>
      <p>
        “§” and “figure” refer to <a href={PAPER_URL}>{PAPER_TITLE}</a> by Diego Ongaro and John Ousterhout, 2014. The
        “thesis” is Ongaro's <a href={THESIS_URL}>Consensus: Bridging Theory and Practice</a>.
      </p>
      <h3>Where this library differs</h3>
      <ul>
        <li>A node that refuses its vote does not reply, unless the candidate must learn of a later term.</li>
        <li>A follower stores its leader as its vote, even if it did not vote for that node.</li>
        <li>A follower replies to entries with a log position, not with success or failure.</li>
        <li>A leader stores no next index. The page shows where its requests begin.</li>
        <li>Pre-vote and leadership transfer come from the thesis. The paper has no witness.</li>
      </ul>
      {manual && (
        <p>
          <a href={manual}>The manual</a> explains how to use the library.
        </p>
      )}
    </section>
  );
}
