<?php
/* Takes too much of one thing, as ?do= says, and reports how far it got. As a scheduled task it starts PHP, then takes memory. */
error_reporting(0);
ini_set('memory_limit', '-1');

function hold_memory(int $mib, int $seconds): bool
{
	$picture = str_repeat('x', $mib << 20);
	sleep($seconds);
	return strlen($picture) > 0;
}

/* Takes memory until the mapped files that it uses do not fit any more. It takes no more, so the kernel never kills it. */
function thrash(): never
{
	set_time_limit(0);
	$locales = array_column(array_chunk(ResourceBundle::getLocales(''), 8), 0);
	for ($kept = [];;) {
		$before = getrusage()['ru_majflt'];
		foreach ($locales as $locale)
			Locale::getDisplayName('de_CH', $locale);
		if (getrusage()['ru_majflt'] - $before < 40)
			$kept[] = str_repeat('x', 256 << 10);
	}
}

function fill_tmp(): int
{
	for ($mib = 0; $mib < 200 && file_put_contents(tempnam('/tmp', 'left'), str_repeat('x', 1 << 20)); $mib++);
	return $mib;
}

/* Kernel memory: buffers of sockets that nobody reads. */
function fill_sockets(): int
{
	for ($kept = []; count($kept) < 500 && $pair = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0); $kept[] = $pair)
		foreach ($pair as $socket)
			stream_set_blocking($socket, false) && fwrite($socket, str_repeat('x', 1 << 20));
	return count($kept);
}

function open_files(): int
{
	for ($kept = []; count($kept) < 1000 && $file = fopen(__FILE__, 'r');)
		$kept[] = $file;
	return count($kept);
}

function spin(int $seconds): bool
{
	for ($end = time() + $seconds; time() < $end;)
		md5('x');
	return true;
}

/* What file_put_contents said, and what the file has. */
function save(string $name, int $kib): array
{
	$said = file_put_contents(__DIR__ . "/$name", str_repeat('x', $kib << 10));
	return [$said, strlen(file_get_contents(__DIR__ . "/$name"))];
}

function task(): void
{
	if (!unlink('task.wanted'))
		return;
	$php = proc_open([PHP_BINARY, '-r', 'echo ini_get("memory_limit"), " ", (int)extension_loaded("mysqli");'], [1 => ['pipe', 'w'], 2 => ['redirect', 1]], $pipes);
	$said = stream_get_contents($pipes[1]);
	proc_close($php);
	file_put_contents('task.json', json_encode(['node' => gethostname(), 'home' => getenv('HOME'), 'php' => $said]));
	hold_memory(150, 0); // more than the site may have; more than the machine has would be refused at once
}

if (PHP_SAPI === 'cli')
	exit(task());
echo json_encode(match ($_GET['do']) {
	'memory' => hold_memory((int)$_GET['mib'], (int)$_GET['s']),
	'thrash' => thrash(),
	'tmp' => fill_tmp(),
	'sockets' => fill_sockets(),
	'files' => open_files(),
	'spin' => spin((int)$_GET['s']),
	'save' => save($_GET['name'], (int)$_GET['kib']),
}), "\n";
