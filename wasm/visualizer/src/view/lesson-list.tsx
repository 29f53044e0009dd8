import { LESSONS } from "../lessons/index.js";
import { finished, lesson, openLesson } from "./lesson-state.js";

/** All lessons, and which of them are done. */
export function LessonList() {
  return (
    <nav class="card lessons" aria-label="Lessons">
      <h2>
        Learn Raft <small>a few minutes each</small>
      </h2>
      <ol>
        {LESSONS.map((listed, at) => (
          <li key={listed.name}>
            <button
              type="button"
              aria-current={lesson.value === listed ? "true" : undefined}
              onClick={() => openLesson(listed)}
            >
              <b>
                {at + 1} {listed.title}
              </b>{" "}
              <small>
                {listed.section}
                {finished.value.has(listed.name) && " ✓ done"}
              </small>
            </button>
          </li>
        ))}
      </ol>
    </nav>
  );
}
