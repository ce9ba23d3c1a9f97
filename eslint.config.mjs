import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  {rules: {eqeqeq: ["error", "smart"], "no-var": "error"}},
  {files: ["web/**"], languageOptions: {globals: globals.browser}},
  {files: ["tests/**"], languageOptions: {globals: globals.node}},
];
