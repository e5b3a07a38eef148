// Debian's WordPress with a plugin, on MariaDB and PHP's own server.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { until } from './check.mjs';

/** Runs `use` with the URL of a new site, whose administrator `ada` has the password `secret`. `setup` is PHP that prints its second argument. */
export async function withWordPress(plugin, setup, use) {
  const folder = mkdtempSync(`${tmpdir()}/starling-wordpress-`);
  const [site, socket, children] = [`${folder}/site`, `${folder}/socket`, []];
  const php = code => String(execFileSync('php', ['-r', code], { cwd: site, stdio: 'pipe' }));
  try {
    // Some of Debian's links lead to packages that the site does not need.
    execFileSync(
      'sh',
      ['-c', 'cp -rL /usr/share/wordpress "$0"; cp -r "$1" "$0/wp-content/plugins/bigbluebutton"; mkdir "$0/../data"', site, plugin],
      { stdio: 'ignore' },
    );
    const database = [
      '--no-defaults',
      `--datadir=${folder}/data`,
      `--socket=${socket}`,
      `--user=${userInfo().username}`,
      '--skip-networking',
      '--skip-grant-tables',
    ];
    children.push(spawn('/usr/sbin/mariadbd', database, { stdio: 'ignore' }), spawn('php', ['-q', '-S', '127.0.0.1:0', '-t', site]));
    const [url] = /http:[^)]*/.exec(await once(children[1].stderr, 'data'));
    await until('the database runs', () => php(`echo (new mysqli('localhost', 'root', '', '', 0, '${socket}'))->query('create database site');`));
    const constants = { DB_NAME: 'site', DB_USER: 'root', DB_PASSWORD: '', DB_HOST: `localhost:${socket}`, WP_HOME: url, WP_SITEURL: url };
    const switches = { WP_DEFAULT_THEME: 'twentytwentyone', DISABLE_WP_CRON: 1, WP_HTTP_BLOCK_EXTERNAL: 1 };
    const definitions = Object.entries({ ...constants, ...switches }).map(([name, value]) => `define('${name}', '${value}');`);
    writeFileSync(`${site}/wp-config.php`, `<?php ${definitions.join('')} $table_prefix = 'wp_'; require_once ABSPATH . 'wp-settings.php';`);
    const load = "require 'wp-load.php'; require 'wp-admin/includes/upgrade.php';";
    php(`define('WP_INSTALLING', true); function wp_mail() {} ${load} wp_install('School', 'ada', 'ada@example.org', false, '', 'secret');`);
    php(`${load} update_option('permalink_structure', ''); update_option('show_avatars', 0); activate_plugin('bigbluebutton/bigbluebutton.php');`);
    return await use(url, php(load + setup));
  } finally {
    await Promise.all(children.map(child => child.kill() && once(child, 'exit')));
    rmSync(folder, { recursive: true, force: true });
  }
}
