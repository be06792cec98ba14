import { defineMessages, getTranslate } from "@/i18n";
import { en } from "./en";
import { zh } from "./zh";

export const useT = defineMessages("shell", en, zh);
export const getT = () => getTranslate<typeof en>("shell");
