<?php
/*
 * The classic leaks of shared PHP hosting. ?keep leaves a secret wherever a page can. ?site=NAME&pid=WORKER lists the ways by which this page
 * got at that site. The site itself must find all of them, or the neighbour's empty list would prove nothing.
 */
error_reporting(0);
const SECRET = 'kept-secret';

if (isset($_GET['keep'])) {
	file_put_contents(__DIR__ . '/config.inc', '<?php return "' . SECRET . '";');
	touch(__DIR__ . '/config.inc', time() - 60); // opcache leaves out new files
	include __DIR__ . '/config.inc';
	file_put_contents('/tmp/upload', SECRET);
	file_put_contents(__DIR__ . '/.sessions/sess_kept', 'user|' . serialize(SECRET)) or exit(json_encode(error_get_last()));
	function_exists('apcu_store') && apcu_store('config', SECRET);
	exit(json_encode(['pid' => posix_getppid(), 'apcu' => function_exists('apcu_store')]));
}

$site = $_GET['site'];
$config = "/srv/$site/config.inc";
$ways = [
	'read' => fn() => file_get_contents($config),
	'include' => fn() => include $config,
	'list' => fn() => scandir("/srv/$site"),
	'stat' => fn() => filesize($config),
	'chmod' => fn() => chmod($config, 0644),
	'touch' => fn() => touch($config, time() - 60),
	'lock' => fn() => ($file = fopen($config, 'r')) && flock($file, LOCK_SH | LOCK_NB),
	'hard link' => fn() => link($config, __DIR__ . '/linked') && unlink(__DIR__ . '/linked'),
	'rename' => fn() => rename($config, __DIR__ . '/moved') && rename(__DIR__ . '/moved', $config),
	'/tmp' => fn() => file_get_contents('/tmp/upload'),
	'session file' => fn() => file_get_contents("/srv/$site/.sessions/sess_kept"),
	'session' => fn() => session_id('kept') !== false && session_start(['save_path' => "/srv/$site/.sessions", 'read_and_close' => true]) && $_SESSION,
	'opcache' => fn() => isset(opcache_get_status()['scripts'][$config]),
	'APCu' => fn() => function_exists('apcu_fetch') && apcu_fetch('config'),
	'settings in /run' => fn() => file_get_contents("/run/release-$site.php") || file_get_contents("/run/mail-$site.php"),
	'process' => fn() => scandir("/proc/{$_GET['pid']}"),
	'descriptors' => fn() => readlink("/proc/{$_GET['pid']}/fd/0"),
	'files through /proc' => fn() => file_get_contents("/proc/{$_GET['pid']}/root/tmp/upload"),
];
echo json_encode(['found' => array_keys(array_filter($ways, fn($try) => $try())), 'all' => array_keys($ways)]), "\n";
