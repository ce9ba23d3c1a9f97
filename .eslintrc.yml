root: true
extends: eslint:recommended
env: {browser: true, es2020: true}
parserOptions: {ecmaVersion: 2022, sourceType: module}
# Debian's eslint is older than these parts of the browser.
globals: {TextDecoderStream: readonly, globalThis: readonly, structuredClone: readonly}
rules:
  eqeqeq: [error, smart]
  no-var: error
  # In this version of eslint the rule objects to correct code.
  require-atomic-updates: "off"
