// Run as a script, this file writes the shared cases as JSON, for the tests of the Go and Python clients.
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { btcRounds, cases, network, now, roster, rounds, staleRow } from './cases.js'
import { exchanges } from './exchanges.js'

export const path = fileURLToPath(new URL('../../../node/client/testdata/cases.json', import.meta.url))

/** Puts each item of a list on its own line, so that a diff shows which cases changed. */
function format(value) {
  if (!Array.isArray(value)) return JSON.stringify(value)
  return `[\n${value.map((item) => JSON.stringify(item)).join(',\n')}\n]`
}

export function render() {
  const fields = Object.entries({ network, now, roster, rounds, btcRounds, staleRow, cases, exchanges })
  return `{\n${fields.map(([name, value]) => `"${name}": ${format(value)}`).join(',\n')}\n}\n`
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync(path, render())
