// The pages of the administration area, in the sidebar's order.

import * as icons from "lucide";
import type { ComponentType } from "preact";

export const GROUPS = ["Access", "Content", "Integrations", "Workspace"] as const;

interface Page {
  /** The page's address is /client/admin/PATH. */
  path: string;
  title: string;
  group: (typeof GROUPS)[number];
  icon: icons.IconNode;
  View: ComponentType;
}

export const PAGES: Page[] = [
  { path: "people", title: "People", group: "Access", icon: icons.Users, View: () => null },
];
