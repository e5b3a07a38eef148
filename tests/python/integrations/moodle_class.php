<?php
// Creates a course with groups, each with a teacher and a pupil, and prints their ids. The arguments are the password and the groups.
define('CLI_SCRIPT', true);
require('config.php');
require_once("$CFG->libdir/testing/generator/lib.php");

$generator = new testing_data_generator();
$course = $generator->create_course(['fullname' => 'Maths 7', 'shortname' => 'maths']);
$groups = [];
foreach (array_slice($argv, 2) as $name) {
    $groups[$name] = (int) $generator->create_group(['courseid' => $course->id, 'name' => $name])->id;
    foreach (['teacher' => 'editingteacher', 'pupil' => 'student'] as $kind => $role) {
        $user = $generator->create_user(['username' => "$kind-$name", 'password' => $argv[1], 'firstname' => $kind, 'lastname' => $name]);
        $generator->enrol_user($user->id, $course->id, $role);
        $generator->create_group_member(['groupid' => $groups[$name], 'userid' => $user->id]);
    }
}
echo json_encode(['course' => (int) $course->id, 'groups' => $groups]);
