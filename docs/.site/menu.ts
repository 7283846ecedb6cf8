export interface MenuGroup {
  readonly text: string;
  readonly collapsed: boolean;
  readonly items: { readonly text: string; readonly link: string }[];
}

const OPEN_GROUPS = ['The manual', 'Reference'];
const QUESTIONS = 'Common questions';

/**
 * The menu is docs/index.md: a group for each heading, and an entry for each link that starts a list item.
 * The guides start collapsed, so that a newcomer sees only the manual's main pages.
 */
export function menuOf(index: string): MenuGroup[] {
  const groups = index.split('\n## ').slice(1).map(groupOf);
  // The links to the previous and the next page follow a page's first entry, so that must not be a question.
  const pages = groups.filter(({ text }) => text !== QUESTIONS);
  const questions = groups.filter(({ text }) => text === QUESTIONS);
  return [...pages, ...questions];
}

function groupOf(section: string): MenuGroup {
  const heading = section.slice(0, section.indexOf('\n'));
  const links = [...section.matchAll(/^- \[(.+?)\]\((.+?)\.md(#.+?)?\)/gm)];
  return {
    text: heading,
    collapsed: !OPEN_GROUPS.includes(heading),
    items: links.map(([, text, page, anchor = '']) => ({ text, link: `/${page}${anchor}` })),
  };
}
