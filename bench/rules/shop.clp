; The rules of shop.rs in CLIPS. It has no sums, so a fact for each open order says what a customer's total has of it.
(deftemplate order (slot order) (slot customer) (slot amount) (slot open))
(deftemplate customer (slot customer) (slot gold) (slot blocked) (slot limit))
(deftemplate large (slot order))
(deftemplate idle (slot customer))
(deftemplate over (slot customer) (slot total))
(deftemplate total (slot customer) (slot sum (default 0)))
(deftemplate counted (slot order) (slot customer) (slot amount))
(defglobal ?*conclusions* = 0)

(defrule large
  (logical
    (order (order ?o) (customer ?c) (amount ?amount&:(>= ?amount 500)) (open TRUE))
    (customer (customer ?c) (gold TRUE) (blocked FALSE)))
  =>
  (bind ?*conclusions* (+ ?*conclusions* 1))
  (assert (large (order ?o))))

(defrule idle
  (logical (customer (customer ?c)) (not (order (customer ?c) (open TRUE))))
  =>
  (bind ?*conclusions* (+ ?*conclusions* 1))
  (assert (idle (customer ?c))))

(defrule begin
  (customer (customer ?c))
  (not (total (customer ?c)))
  =>
  (assert (total (customer ?c))))

(defrule count
  (order (order ?o) (customer ?c) (amount ?amount) (open TRUE))
  (not (counted (order ?o)))
  ?t <- (total (customer ?c) (sum ?sum))
  =>
  (modify ?t (sum (+ ?sum ?amount)))
  (assert (counted (order ?o) (customer ?c) (amount ?amount))))

(defrule uncount
  ?k <- (counted (order ?o) (customer ?c) (amount ?amount))
  (not (order (order ?o) (customer ?c) (amount ?amount) (open TRUE)))
  ?t <- (total (customer ?c) (sum ?sum))
  =>
  (modify ?t (sum (- ?sum ?amount)))
  (retract ?k))

; After all totals are complete.
(defrule over
  (declare (salience -1))
  (logical
    (total (customer ?c) (sum ?sum))
    (customer (customer ?c) (limit ?limit&:(< ?limit ?sum))))
  =>
  (bind ?*conclusions* (+ ?*conclusions* 1))
  (assert (over (customer ?c) (total ?sum))))
