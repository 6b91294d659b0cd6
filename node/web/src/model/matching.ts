// Matches a query against names and addresses, in any of the notations that the CLI accepts.

function ipv6(text: string): string | undefined {
  const url = `http://[${text.replace(/^\[|]$|\/\d+$/g, "")}]`;
  return URL.canParse(url) ? new URL(url).hostname.slice(1, -1) : undefined;
}

/** The digits of a MAC or WWN, or of a part of one. */
function hexDigits(text: string): string | undefined {
  const groups = text.replace(/^(wwn-|pn-|nn-)?0x|^naa\./, "").split(/[-:.\s]+/);
  const digits = groups.map((it) => (groups.length >= 6 ? it.padStart(2, "0") : it)).join("");
  return /^[0-9a-f]{4,16}$/.test(digits) && !/^\d{1,3}\./.test(text) ? digits : undefined;
}

/** Returns a function that scores a term: 2 for an exact match, 1 for a partial one, and otherwise 0. */
export function matcher(query: string): (term: string) => number {
  const text = query.trim().toLowerCase();
  const [address, digits] = [ipv6(text), hexDigits(text)];
  return (term) => {
    const bare = term.replace(/\/\d+$/, "");
    const identity = digits && term[2] === ":" ? term.replaceAll(":", "") : "";
    if (term === text || bare === text || bare === address || identity === digits) return 2;
    return term.toLowerCase().includes(text) || (digits && identity.includes(digits)) ? 1 : 0;
  };
}
