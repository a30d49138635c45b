<?php
/* With `to`, creates the site's tables up to that number, each with its number as its one row. Tells the tables and the sum of their rows. */
set_time_limit(0);
$base = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
for ($n = 1; $n <= ($_GET['to'] ?? 0); $n++)
	$base->query("CREATE TABLE IF NOT EXISTS old$n (n INT PRIMARY KEY) SELECT $n AS n");
$tables = $base->query("SHOW TABLES LIKE 'old%'")->fetch_all();
echo json_encode([count($tables), array_sum(array_map(fn($row) => $base->query("SELECT n FROM $row[0]")->fetch_row()[0], $tables))]);
