<?php
/* Tells the number of the tables that full.py has made, and the sum of their rows. */
set_time_limit(0);
$base = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
$tables = $base->query("SHOW TABLES LIKE 'old%'")->fetch_all();
echo json_encode([count($tables), array_sum(array_map(fn($row) => $base->query("SELECT n FROM $row[0]")->fetch_row()[0], $tables))]);
