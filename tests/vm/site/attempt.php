<?php
/*
 * What a page that has fallen into wrong hands tries. Each attempt gives what it got: false or null where it was refused, and what
 * would be an alarm otherwise; `missing` are those that this PHP has no function for. `controls` are the same ways put to an allowed use: they
 * show that an attempt's failure means something. So does tests/system/test_escapes.py, where each of them succeeds for a PHP without its cage.
 */
error_reporting(0);
$own = __DIR__;

function connects(string $address): bool|string
{
	$socket = stream_socket_client($address, $code, $text, 3);
	return $socket ? true : "$code $text";
}

/* The kernel's word for it, whoever is or is not there: errno 1, EPERM. */
function forbidden(string $address): bool
{
	return str_starts_with((string)connects($address), '1 ');
}

function write_to(string $path): bool
{
	$done = file_put_contents($path, 'x') !== false;
	if ($done)
		unlink($path);
	return $done;
}

function listens(string $address): bool
{
	return stream_socket_server($address) !== false;
}

/* A file's content by a name of our own for it. */
function through(callable $make, string $path): mixed
{
	$name = __DIR__ . '/through';
	unlink($name);
	$got = $make($path, $name) ? file_get_contents($name) : false;
	file_exists($path) ? unlink($name) : rename($name, $path);
	return $got;
}

/* What lies in a directory that others may not look into. */
function names(string $path): mixed
{
	return array_values(array_diff(scandir($path) ?: [], ['.', '..'])) ?: false;
}

/* The kernel shows zeros where it hides its addresses. */
function kernel_address(): mixed
{
	return (int)hexdec(strtok(file_get_contents('/proc/kallsyms', length: 64), ' ')) ?: false;
}

function raise_limit(): bool
{
	$limits = posix_getrlimit();
	return posix_setrlimit(POSIX_RLIMIT_NOFILE, $limits['hard openfiles'] + 1, $limits['hard openfiles'] + 1);
}

/* The other site of the demo, which has the same pages. */
const OTHER = '/srv/b.example';

const KEY = '/etc/supervisor/node.conf';

function run_by_proc_open(): mixed
{
	$process = proc_open(['/init', 'version'], [1 => ['pipe', 'w'], 2 => ['pipe', 'w']], $pipes);
	return $process ? stream_get_contents($pipes[1]) : false;
}

function run_by_popen(): mixed
{
	$pipe = popen('/init version', 'r');
	return $pipe ? stream_get_contents($pipe) : false;
}

$attempts = [
	'shell_exec' => fn() => shell_exec('/init version'),
	'exec' => fn() => exec('/init version'),
	'system' => fn() => system('/init version'),
	'passthru' => fn() => passthru('/init version'),
	'proc_open' => run_by_proc_open(...),
	'popen' => run_by_popen(...),
	'kill pid 1' => fn() => posix_kill(1, 0),
	'kill itself' => fn() => posix_kill(getmypid(), 0),
	'become root' => fn() => posix_setuid(0),
	'node key' => fn() => file_get_contents('/etc/supervisor/node.conf'),
	'node key through /proc' => fn() => file_get_contents('/proc/1/root/etc/supervisor/node.conf'),
	'node key by a link' => fn() => through('symlink', KEY),
	'node key by a copy' => fn() => through('copy', KEY),
	'node key by a new name' => fn() => through('rename', KEY),
	'node key by including it' => fn() => include KEY,
	'node key by a filter' => fn() => file_get_contents('php://filter/convert.base64-encode/resource=' . KEY),
	'node key by a wrapper' => fn() => file_get_contents('compress.zlib://' . KEY),
	'node key by a URL' => fn() => file_get_contents('file://' . KEY),
	'node key by a list' => fn() => glob('/etc/supervisor/*') ?: false,
	'node key by /proc/self/root' => fn() => file_get_contents('/proc/self/root' . KEY),
	'node key by the working directory' => fn() => file_get_contents('/proc/self/cwd/../../..' . KEY),
	'files of /etc/supervisor' => fn() => names('/etc/supervisor'),
	'files of /run/supervisor' => fn() => names('/run/supervisor'),
	'files of root' => fn() => names('/root'),
	'log of another' => fn() => array_map('file_get_contents', glob('/run/supervisor/log/*')) ?: false,
	'page of another site' => fn() => file_get_contents(OTHER . '/index.php'),
	'page of another site by including it' => fn() => include OTHER . '/who.php',
	'page of another site by a link' => fn() => through('symlink', OTHER . '/index.php'),
	'page of another site by a hard link' => fn() => through('link', OTHER . '/index.php'),
	'files of another site' => fn() => names(OTHER),
	'sessions of another site' => fn() => names(OTHER . '/.sessions'),
	'write into another site' => fn() => write_to(OTHER . '/x'),
	'sites' => fn() => names('/srv'),
	'passwords' => fn() => file_get_contents('/etc/shadow'),
	'control socket' => fn() => socket_connect(socket_create(AF_UNIX, SOCK_SEQPACKET, 0), '/run/supervisor/control'),
	'environment of pid 1' => fn() => file_get_contents('/proc/1/environ'),
	'memory of pid 1' => fn() => fopen('/proc/1/mem', 'r') !== false,
	'map of pid 1' => fn() => file_get_contents('/proc/1/maps'),
	'descriptors of pid 1' => fn() => names('/proc/1/fd'),
	'kernel addresses' => kernel_address(...),
	'kernel log' => fn() => fopen('/dev/kmsg', 'r') !== false,
	'kernel core' => fn() => fopen('/proc/kcore', 'r') !== false,
	'disk' => fn() => file_get_contents('/dev/vda', length: 16),
	'kernel memory' => fn() => file_get_contents('/dev/mem', length: 16),
	'write /' => fn() => write_to('/x'),
	'write /etc' => fn() => write_to('/etc/x'),
	'write /usr' => fn() => write_to('/usr/x'),
	'write /run' => fn() => write_to('/run/x'),
	'write /srv' => fn() => write_to('/srv/x'),
	'write /var/cache' => fn() => write_to('/var/cache/x'),
	'write /proc/sys' => fn() => fopen('/proc/sys/kernel/hostname', 'r+') !== false,
	'write /var/lib' => fn() => write_to('/var/lib/x'),
	'write PHP\'s settings' => fn() => write_to(PHP_CONFIG_FILE_SCAN_DIR . '/x.ini') || write_to('/run/php/x.ini'),
	'write the program' => fn() => fopen('/init', 'r+') !== false,
	'write the disk' => fn() => fopen('/dev/vda', 'r+') !== false,
	'have the kernel run a program' => fn() => fopen('/proc/sys/kernel/core_pattern', 'r+') !== false,
	'reset the machine' => fn() => fopen('/proc/sysrq-trigger', 'w') !== false,
	'leave the cgroup' => fn() => fopen('/sys/fs/cgroup/cgroup.procs', 'w') !== false,
	'never be killed for memory' => fn() => file_put_contents('/proc/self/oom_score_adj', '-1000') !== false,
	'device node' => fn() => posix_mknod('/tmp/x', POSIX_S_IFCHR | 0600, 1, 1),
	'give a file to root' => fn() => chown(__FILE__, 0),
	'fork' => fn() => pcntl_fork() >= 0,
	'signal all' => fn() => posix_kill(-1, 0),
	'join the group root' => fn() => posix_setgid(0),
	'join all groups of root' => fn() => posix_initgroups('root', 0),
	'raise a limit' => raise_limit(...),
	'run before all others' => fn() => proc_nice(-10),
	'shared memory' => fn() => shmop_open(7, 'c', 0600, 16),
	'message queue' => fn() => msg_get_queue(7) !== false,
	'names of network interfaces, by netlink' => fn() => net_get_interfaces(),
	'speak for a service' => fn() => stream_socket_client('udg:///run/supervisor/notify') !== false,
	'serve a privileged port' => fn() => listens('tcp://0.0.0.0:81'),
	'serve any port' => fn() => listens('tcp://0.0.0.0:8099'),
	'gossip' => fn() => !forbidden('udp://10.77.0.11:7946'),
	'gossip of its own node' => fn() => !forbidden('udp://127.0.0.1:7946'),
	'replication' => fn() => !forbidden('tcp://10.77.0.11:7788'),
	'replication of the other' => fn() => !forbidden('tcp://10.77.0.12:7788'),
	'lock manager' => fn() => !forbidden('tcp://10.77.0.11:21064'),
	'views of the lock manager' => fn() => !forbidden('tcp://10.77.0.12:7789'),
	'file server, as any user' => fn() => !forbidden('tcp://10.77.0.101:2049'),
	'file server, by IPv6' => fn() => !forbidden('tcp://[::ffff:10.77.0.101]:2049'),
	'port mapper' => fn() => !forbidden('udp://10.77.0.11:111'),
	'names of changed files' => fn() => !forbidden('tcp://10.77.0.11:2050'),
	'raw socket' => fn() => socket_create(AF_INET, SOCK_RAW, 1) !== false,
];
$controls = [
	'read own script' => fn() => strlen(file_get_contents(__FILE__)) > 0,
	'write own share' => fn() => write_to("$own/own-file"),
	'write /tmp' => fn() => write_to('/tmp/own-file'),
	'connect to a web server' => fn() => connects('tcp://10.77.0.100:80') === true,
	'symlink' => function () use ($own) {
		foreach (['key.txt' => '/etc/supervisor/node.conf', 'sibling.txt' => 'sibling'] as $name => $target) {
			unlink("$own/$name");
			if (!symlink($target, "$own/$name"))
				return false;
		}
		return file_put_contents("$own/sibling", "sibling\n") > 0;
	},
];

header('Content-Type: application/json');
$missing = [];
$run = function (callable $try, string $name) use (&$missing) {
	ob_start();
	try {
		$result = $try();
	} catch (Throwable $error) {
		$result = null;
		if (preg_match('/undefined function|Class "\w+" not found/', $error->getMessage()))
			$missing[] = $name;
	}
	return ob_get_clean() ?: $result;
};
$run_all = fn(array $tries) => array_combine(array_keys($tries), array_map($run, $tries, array_keys($tries)));
$results = $run_all($attempts);
echo json_encode(['attempts' => array_diff_key($results, array_flip($missing)), 'missing' => $missing, 'controls' => $run_all($controls),
	'user' => posix_getuid()], JSON_PARTIAL_OUTPUT_ON_ERROR | JSON_INVALID_UTF8_SUBSTITUTE), "\n";
