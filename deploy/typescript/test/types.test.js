import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const PROGRAM = `
import { Client, type StreamOptions, type VerifiedPrice } from '../dist/index.js'
declare const client: Client, options: StreamOptions, untyped: any

for await (const update of client.stream(untyped, options)) update.price
const pair: Parameters<Client['stream']>[0] = 'ETH-USD'
const fake: Pick<Client, 'stream'> = { async *stream(pair: string) {} }
const wrapper: Pick<Client, 'stream'> = { stream: (pair, options) => client.stream(pair, options) }
class Subclass extends Client {
  override stream(pair: string, options: StreamOptions): AsyncGenerator<VerifiedPrice, void> {
    return super.stream(pair, options)
  }
}

// @ts-expect-error: a list can yield a stale pair
for await (const update of client.streamMany(['ETH-USD'], options)) update.price
`

test('programs that stream one pair keep compiling', () => {
  const path = fileURLToPath(new URL('program.ts', import.meta.url))
  const options = { strict: true, skipLibCheck: true, types: [], module: ts.ModuleKind.NodeNext, target: ts.ScriptTarget.ES2022 }
  const host = ts.createCompilerHost(options)
  host.readFile = (name) => (name === path ? PROGRAM : ts.sys.readFile(name))
  assert.equal(ts.formatDiagnostics(ts.getPreEmitDiagnostics(ts.createProgram([path], options, host)), host), '')
})
