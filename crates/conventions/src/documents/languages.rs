//! The label *Status*, and the usual statuses, in other languages than English. All are in lower case.

/// German, Dutch, Polish, Indonesian and the Scandinavian languages use the English word.
pub(super) const LABELS: &str = "statut,état,etat,estado,estatus,situação,stato,estat,stav,státusz,állapot,durum,tila,статус,состояние,\
    κατάσταση,ステータス,状態,状态,狀態,상태,trạng thái,สถานะ,الحالة,وضعیت,סטטוס,स्थिति";

pub(super) const STATUSES: &str = "abgelehnt abgelöst abgeschlossen akzeptiert angenommen entschieden entwurf ersetzt genehmigt umgesetzt \
    veraltet vorgeschlagen accepté acceptée adopté adoptée approuvé approuvée brouillon déprécié dépréciée obsolète proposé proposée \
    rejeté rejetée remplacé remplacée terminé validé validée aceptada aceptado aprobada aprobado borrador completado implementada \
    implementado obsoleta obsoleto pendiente propuesta propuesto rechazada rechazado reemplazada reemplazado aceita aceito aprovada \
    aprovado concluído proposta proposto rascunho rejeitada rejeitado substituída substituído accettata accettato approvata approvato \
    bozza rifiutata rifiutato sostituita sostituito afgewezen geaccepteerd vervangen voorgesteld заменено отклонено предложено принят \
    принято устарело черновик 下書き 却下 完了 廃止 承認 承認済 承認済み 採用 提案 提案中 非推奨 已完成 已废弃 已批准 已拒绝 已接受 已採納 \
    已采纳 提议 草案 草稿 进行中 거부됨 승인 승인됨 완료 제안됨 채택 초안 폐기됨";

/// Words that begin the qualifier of a status: `Remplacé par ADR 9`.
pub(super) const QUALIFIERS: &str =
    "am avec com con da depuis desde door durch el em en il le mit op par pela pelo por seit von";

/// Words that a sentence has, and the name of a status has not.
pub(super) const SENTENCE_WORDS: &str = "das der die ist sind wir est les nous sont voir es los las ver siehe";

/// The words of headings such as *Tasks* and *Implementation plan*.
pub(super) const TASK_LIST_WORDS: &str = "aufgaben aufgabenliste implementierungsplan umsetzungsplan d de des di implémentation liste \
    tâches implementación lista tareas implementação plano tarefas attività implementazione piano задач задачи план реализации список \
    タスク タスクリスト タスク一覧 実装タスク 実装計画 任务 任务列表 任务清单 实施任务 实施计划 实现任务 实现计划 任務 任務清單 實作計畫 \
    實施計劃 계획 구현 목록 작업";

pub(super) fn is_status_label(name: &str) -> bool {
    name == "status" || LABELS.split(',').any(|label| label == name)
}
