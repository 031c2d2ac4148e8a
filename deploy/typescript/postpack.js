// Copies the tarball of "npm pack" to gossip-price-0.1.0.tgz, the name that released guides tell users to install.
// Without the copy, their command would fail, or install an older client that is still in the directory.
import { copyFileSync, existsSync } from 'node:fs'
import { resolve } from 'node:path'

const { env } = process
const directory = resolve(env.INIT_CWD ?? '.', env.npm_config_pack_destination ?? '.')
const tarball = resolve(directory, `gossip-price-${env.npm_package_version}.tgz`)
const copy = resolve(directory, 'gossip-price-0.1.0.tgz')

// A dry run and "npm publish" run this script too, but write no tarball.
const packed = env.npm_command === 'pack' && env.npm_config_dry_run !== 'true' && existsSync(tarball)
if (packed && tarball !== copy) copyFileSync(tarball, copy)
