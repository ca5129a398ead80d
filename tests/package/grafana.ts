// What grafana.sh holds the dashboard against.
import type { Dashboard, GraphFieldConfig, Panel } from "@grafana/schema";
import type * as stat from "@grafana/schema/dist/esm/raw/composable/stat/panelcfg/x/StatPanelCfg_types.gen";
import type * as series from "@grafana/schema/dist/esm/raw/composable/timeseries/panelcfg/x/TimeSeriesPanelCfg_types.gen";

// In a file an enum is its text, and Grafana fills in what is left out.
type Written<T> = unknown extends T ? T : T extends string ? `${T}` : T extends (infer Item)[] ? Written<Item>[]
    : T extends object ? { [Key in keyof T]?: Written<T[Key]> } : T;
type PanelOf<Type, Options, Custom> = { type: Type } & Written<Omit<Panel<Options, Custom>, "type" | "options">> &
    { options?: Written<Options> };

export type Checked = Written<Omit<Dashboard, "panels">> & {
    schemaVersion: number;
    panels: (PanelOf<"stat", stat.Options, never> | PanelOf<"timeseries", series.Options, GraphFieldConfig>)[];
};
