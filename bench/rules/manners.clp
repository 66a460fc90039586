; The program manners.rules in CLIPS.
(deftemplate context (slot state))
(deftemplate count (slot next))
(deftemplate last (slot seat))
(deftemplate guest (slot name) (slot sex) (slot hobby))
(deftemplate seating (slot id) (slot before) (slot name) (slot seat) (slot done))
(deftemplate path (slot id) (slot name) (slot seat))
(deftemplate tried (slot id) (slot name) (slot hobby))

(defrule first-seat
  ?c <- (context (state "start")) ?n <- (count (next ?id)) (guest (name ?guest))
  =>
  (assert (seating (id ?id) (before 0) (name ?guest) (seat 1) (done TRUE)))
  (assert (path (id ?id) (name ?guest) (seat 1)))
  (modify ?n (next (+ ?id 1)))
  (modify ?c (state "seat")))

(defrule next-seat
  ?c <- (context (state "seat")) ?n <- (count (next ?id))
  (seating (id ?before) (name ?left) (seat ?seat) (done TRUE))
  (guest (name ?left) (sex ?sex) (hobby ?hobby))
  (guest (name ?right) (sex ~?sex) (hobby ?hobby))
  (not (path (id ?before) (name ?right)))
  (not (tried (id ?before) (name ?right) (hobby ?hobby)))
  =>
  (assert (seating (id ?id) (before ?before) (name ?right) (seat (+ ?seat 1)) (done FALSE)))
  (assert (path (id ?id) (name ?right) (seat (+ ?seat 1))))
  (assert (tried (id ?before) (name ?right) (hobby ?hobby)))
  (modify ?n (next (+ ?id 1)))
  (modify ?c (state "path")))

(defrule copy-path
  (context (state "path")) (seating (id ?id) (before ?before) (done FALSE))
  (path (id ?before) (name ?name) (seat ?seat))
  (not (path (id ?id) (name ?name)))
  =>
  (assert (path (id ?id) (name ?name) (seat ?seat))))

(defrule path-is-whole
  ?c <- (context (state "path")) ?s <- (seating (done FALSE))
  =>
  (modify ?s (done TRUE))
  (modify ?c (state "check")))

(defrule all-sit
  ?c <- (context (state "check")) (last (seat ?last)) (seating (seat ?last))
  =>
  (modify ?c (state "print")))

(defrule go-on
  ?c <- (context (state "check"))
  =>
  (modify ?c (state "seat")))

(defrule print
  (context (state "print")) (last (seat ?last)) (seating (id ?id) (seat ?last)) ?p <- (path (id ?id))
  =>
  (retract ?p))

(defrule end
  (context (state "print"))
  =>
  (halt))
