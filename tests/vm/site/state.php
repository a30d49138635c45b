<?php
/* Tells the site's files and tables that are named state_*, with their content. With ?write=WORD it first replaces them by that word's. */
set_time_limit(0);
$base = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
$tables = fn() => array_column($base->query("SHOW TABLES LIKE 'state%'")->fetch_all(), 0);
if ($word = $_GET['write'] ?? '') {
	array_map('unlink', glob('state_*'));
	foreach ($tables() as $table)
		$base->query("DROP TABLE $table");
	for ($n = 0; $n < 20; $n++)
		file_put_contents("state_{$word}_$n", $word);
	for ($n = 0; $n < 3; $n++)
		$base->query("CREATE TABLE state_{$word}_$n (word TEXT) SELECT '$word' AS word");
}
$state = ['files' => [], 'tables' => []];
foreach (glob('state_*') as $name)
	$state['files'][] = [$name, file_get_contents($name)];
foreach ($tables() as $table)
	$state['tables'][] = [$table, $base->query("SELECT word FROM $table")->fetch_all()];
echo json_encode($state);
