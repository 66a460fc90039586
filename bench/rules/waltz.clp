; The program waltz.rules in CLIPS. `ends` is no reaction there, so it is counted apart.
(deftemplate line (slot a) (slot b) (slot ax) (slot ay) (slot bx) (slot by))
(deftemplate edge (slot at) (slot to) (slot angle))
(deftemplate corner (slot at) (slot kind) (slot a) (slot b) (slot c))
(deftemplate allowed (slot kind) (slot n) (slot a) (slot b) (slot c))
(deftemplate fits (slot label) (slot other))
(deftemplate labels (slot at) (slot n) (slot a) (slot la) (slot b) (slot lb) (slot c) (slot lc))
(deftemplate end (slot at) (slot to) (slot label))
(defglobal ?*conclusions* = 0)

(deffunction angle (?x ?y)
  (bind ?degrees (round (/ (* 180 (atan2 ?y ?x)) (pi))))
  (if (< ?degrees 0) then (+ ?degrees 360) else ?degrees))

(defrule edges
  ?l <- (line (a ?a) (b ?b) (ax ?ax) (ay ?ay) (bx ?bx) (by ?by))
  =>
  (assert (edge (at ?a) (to ?b) (angle (angle (- ?bx ?ax) (- ?by ?ay)))))
  (assert (edge (at ?b) (to ?a) (angle (angle (- ?ax ?bx) (- ?ay ?by)))))
  (retract ?l))

(defrule two-edges
  (edge (at ?at) (to ?e) (angle ?x))
  (edge (at ?at) (to ?f) (angle ?y&:(> ?y ?x)))
  (not (edge (at ?at) (to ~?e&~?f)))
  (not (line))
  (not (corner (at ?at)))
  =>
  (if (< (- ?y ?x) 180)
    then (assert (corner (at ?at) (kind "L") (a ?e) (b ?f) (c nil)))
    else (assert (corner (at ?at) (kind "L") (a ?f) (b ?e) (c nil)))))

(defrule three-edges
  (edge (at ?at) (to ?e) (angle ?x))
  (edge (at ?at) (to ?f) (angle ?y&:(> ?y ?x)))
  (edge (at ?at) (to ?g) (angle ?z&:(> ?z ?y)))
  (not (line))
  (not (corner (at ?at)))
  =>
  (bind ?kind (if (or (> (- ?y ?x) 180) (> (- ?z ?y) 180) (< (- ?z ?x) 180)) then "arrow" else "fork"))
  (if (> (- ?y ?x) 180)
    then (assert (corner (at ?at) (kind ?kind) (a ?f) (b ?g) (c ?e)))
    else (if (> (- ?z ?y) 180)
      then (assert (corner (at ?at) (kind ?kind) (a ?g) (b ?e) (c ?f)))
      else (assert (corner (at ?at) (kind ?kind) (a ?e) (b ?f) (c ?g))))))

(defrule guess
  (corner (at ?at) (kind ?kind) (a ?a) (b ?b) (c ?c))
  (allowed (kind ?kind) (n ?n) (a ?la) (b ?lb) (c ?lc))
  =>
  (assert (labels (at ?at) (n ?n) (a ?a) (la ?la) (b ?b) (lb ?lb) (c ?c) (lc ?lc))))

(defrule ends
  (logical (labels (at ?at) (a ?a) (la ?la) (b ?b) (lb ?lb) (c ?c) (lc ?lc)))
  =>
  (bind ?*conclusions* (+ ?*conclusions* 1))
  (assert (end (at ?at) (to ?a) (label ?la)))
  (assert (end (at ?at) (to ?b) (label ?lb)))
  (assert (end (at ?at) (to ?c) (label ?lc))))

(defrule refute-a (declare (salience -1))
  ?l <- (labels (at ?at) (a ?a) (la ?la)) (fits (label ?la) (other ?other))
  (not (end (at ?a) (to ?at) (label ?other)))
  =>
  (retract ?l))

(defrule refute-b (declare (salience -1))
  ?l <- (labels (at ?at) (b ?b) (lb ?lb)) (fits (label ?lb) (other ?other))
  (not (end (at ?b) (to ?at) (label ?other)))
  =>
  (retract ?l))

(defrule refute-c (declare (salience -1))
  ?l <- (labels (at ?at) (c ?c) (lc ?lc)) (fits (label ?lc) (other ?other))
  (not (end (at ?c) (to ?at) (label ?other)))
  =>
  (retract ?l))
