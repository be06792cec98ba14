import { defineMessages } from "@/i18n";
import { en } from "./en";
import { zh } from "./zh";

export const useT = defineMessages("models", en, zh);
