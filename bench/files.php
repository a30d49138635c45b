<?php
// The page of files.py.
set_time_limit(0);
@mkdir($_GET['in']);
chdir($_GET['in']);

// What update_core() does with the files, by WordPress' own functions from the package: unpack, copy into place, clean up.
function update(string $package): bool
{
    $zip = new ZipArchive();
    $zip->open($package);
    define('ABSPATH', sys_get_temp_dir() . '/wordpress/');
    define('WP_CONTENT_DIR', getcwd());
    define('WP_MAX_MEMORY_LIMIT', '256M');
    define('MB_IN_BYTES', 1 << 20);
    define('FS_CHMOD_DIR', 0755);
    define('FS_CHMOD_FILE', 0644);
    define('WPINC', 'wp-includes');
    function __($text) { return $text; }
    $zip->extractTo(ABSPATH, ['wp-includes/option.php', 'wp-includes/class-wp-hook.php']);
    foreach (['includes/load', 'includes/plugin', 'includes/formatting', 'includes/functions', 'includes/class-wp-error', 'admin/includes/file',
              'admin/includes/class-wp-filesystem-base', 'admin/includes/class-wp-filesystem-direct'] as $name) {
        $zip->extractTo(ABSPATH, "wp-$name.php");
        require ABSPATH . "wp-$name.php";
    }
    $disk = $GLOBALS['wp_filesystem'] = new WP_Filesystem_Direct(null);
    $upgrade = getcwd() . '/upgrade';
    return unzip_file($package, $upgrade) === true && copy_dir($upgrade, getcwd()) === true && $disk->delete($upgrade, true);
}

for ($i = 0; $i < $_GET['files']; $i++)
    match ($_GET['do']) {
        'write' => file_put_contents("$i", str_repeat('x', 6000)),
        'chmod' => chmod("$i", 0640),
        'rename' => rename("$i", "$i.new"),
        'delete' => unlink("$i.new"),
        'update' => update(__DIR__ . '/wordpress.zip'),
    } or exit;
echo 'done';
