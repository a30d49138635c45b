<?php
// Makes the symbolic link NAME that leads to TO, in this site.
chdir(__DIR__);
@unlink($_GET['name']);
echo json_encode(symlink($_GET['to'], $_GET['name']));
