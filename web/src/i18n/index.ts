import i18next from "i18next";
import { useMemo } from "react";
import { createPersistentStore, createStore, useStore } from "@/lib/store";

export type Language = "en" | "zh";

interface Messages {
  readonly [key: string]: string | Messages;
}

/** The keys of the English messages `T`, without the `_one` plural forms that Chinese does not need. */
export type Translation<T> = {
  [K in keyof T as K extends `${string}_one` ? never : K]: T[K] extends string ? string : Translation<T[K]>;
} & { [K in keyof T as K extends `${string}_one` ? K : never]?: string };

/** The dotted keys of the messages `T`, without plural suffixes. */
export type MessageKey<T> = {
  [K in keyof T & string]: T[K] extends string
    ? K extends `${infer Base}_${"one" | "other"}`
      ? Base
      : K
    : `${K}.${MessageKey<T[K]>}`;
}[keyof T & string];

/** Return the message for `key`, with `{{name}}` replaced from `values`. `count` selects the plural form. */
export type Translate<T> = (key: MessageKey<T>, values?: Record<string, string | number>) => string;

/** The language that the user chose, or `null` to follow the browser. */
export const languageChoice = createPersistentStore("iarnet.language");
const language = createStore<Language>("en");
const translator = i18next.createInstance();
// React escapes all text, so escaping here would show entities.
void translator.init({
  lng: "en",
  resources: {},
  initAsync: false,
  showSupportNotice: false,
  interpolation: { escapeValue: false },
});

/** Register a feature's messages, and return the hook that gives its components a `t` function. */
export function defineMessages<T extends Messages>(namespace: string, en: T, zh: NoInfer<Translation<T>>) {
  translator.addResourceBundle("en", namespace, en);
  translator.addResourceBundle("zh", namespace, zh);
  return function useT(): Translate<T> {
    const lng = useLanguage();
    return useMemo(() => getTranslate<T>(namespace, lng), [lng]);
  };
}

/** Return a `t` function for code outside components, given the namespace of the messages `T`. */
export function getTranslate<T>(namespace: string, lng = getLanguage()): Translate<T> {
  return (key, values) =>
    translator.t(key as string, { replace: values, count: values?.count as number, lng, ns: namespace });
}

/** Apply the chosen language, now and whenever it changes. */
export function watchLanguage(): void {
  const apply = () => {
    const chinese = (languageChoice.get() ?? navigator.language).startsWith("zh");
    document.documentElement.lang = chinese ? "zh-CN" : "en";
    language.set(chinese ? "zh" : "en");
  };
  languageChoice.subscribe(apply);
  apply();
}

/** Return the language in effect, and render again when it changes. */
export function useLanguage(): Language {
  return useStore(language);
}

/** Return the language in effect. */
export function getLanguage(): Language {
  return language.get();
}
