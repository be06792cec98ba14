import { Languages, Moon, Sun } from "lucide-react";
import { IconButton } from "@/components/Button";
import { DropdownMenu, MenuChoices } from "@/components/DropdownMenu";
import { languageChoice } from "@/i18n";
import { useStore } from "@/lib/store";
import { themeChoice, useTheme } from "@/lib/theme";
import { useT } from "./locales";

/** The languages, each under its own name. */
export const LANGUAGES = [
  { value: "en", label: "English" },
  { value: "zh", label: "中文" },
];

/** Show the menus that select the language and the theme. */
export function Preferences() {
  const t = useT();
  const theme = useTheme();
  const themes = (["light", "dark", "system"] as const).map((value) => ({ value, label: t(`theme.${value}`) }));
  return (
    <>
      <DropdownMenu
        align="start"
        trigger={
          <IconButton label={t("language.label")}>
            <Languages />
          </IconButton>
        }
      >
        <MenuChoices
          value={useStore(languageChoice) ?? "system"}
          onValueChange={(value) => languageChoice.set(value === "system" ? null : value)}
          options={[...LANGUAGES, { value: "system", label: t("language.system") }]}
        />
      </DropdownMenu>
      <DropdownMenu
        align="start"
        trigger={<IconButton label={t("theme.label")}>{theme === "dark" ? <Moon /> : <Sun />}</IconButton>}
      >
        <MenuChoices
          value={useStore(themeChoice) ?? "system"}
          onValueChange={(value) => themeChoice.set(value === "system" ? null : value)}
          options={themes}
        />
      </DropdownMenu>
    </>
  );
}
