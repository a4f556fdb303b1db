//! How records name their successors, in each language whose label *Status* is read. All words are in lower case.

/// These say that the record was replaced, also without *by*. They have no endings for gender and number.
pub(super) const PASSIVE: &str = "abgelöst,überholt,vervangen,opgevolgd,remplacé,rendu obsolète,supplanté,supersédé,\
    reemplazad,remplazad,sustituid,superad,supersedid,substituíd,substituid,sostituit,superat,rimpiazzat,\
    substituït,substituïd,reemplaçat,reemplaçad,zastąpion,nahrazen,nahraden,ersatt,ersätts,erstattes,korvattu,digantikan,diganti,\
    felváltva,leváltva,lecserélve,felülírva,helyettesítve,yerini alan,yerine geçen,değiştirildi,заменен,заменён,замещен,замещён,\
    вытеснен,замінен,αντικαταστάθηκε,αντικαθίσταται,αντικατασταθεί,置換,置換済み,置換済,置換先,置き換え,置き換え済み,置き換え先,\
    被取代,被替代,已取代,已替代,대체됨,được thay thế,bị thay thế,ถูกแทนที่,ถูกแทนที่โดย,ถูกแทนที่ด้วย,แทนที่โดย,แทนที่ด้วย,\
    تم استبداله,تم استبدالها,تم الاستبدال,استبدل,استُبدل,مستبدل,مستبدلة,حل محله,جایگزین شده,جایگزین شد,הוחלף,הוחלפ,प्रतिस्थापित,\
    felváltotta,leváltotta,felülírta,thay thế bởi,thay thế bằng";

/// These need a colon: `Successor of ADR 3` names a predecessor.
pub(super) const NOUNS: &str = "successor nachfolger opvolger successeur sucesor sucessor następca utód преемник 後継";

/// These need *by*: `Ersetzt ADR 3` names a predecessor, and `Ersetzt durch ADR 9` a successor.
pub(super) const TWO_WAY: &str =
    "superseded superceded replaced overridden obsoleted deprecated ersetzt erstattet remplace";

pub(super) const BY: &str = "by,with,in favor of,in favour of,durch,von,door,par,por,pelo,pela,per,pel,da,dal,dall,dalla,przez,av,af,oleh,\
    dengan,на,από,bởi,bằng,بواسطة,بـ,توسط,با,על ידי";

/// What stands before the successor, and what stands after it.
pub(super) const ENCLOSING: [(&str, &str); 5] = [
    ("durch ,von ", " ersetzt, abgelöst, überholt"),
    ("door ", " vervangen"),
    ("已被,已由,被,由", "取代,替代,替换,替換,代替"),
    ("توسط ,با ", "جایگزین شد"),
    (
        "",
        "により置,によって置,に置き換,に置換,で置き換,で置換,により廃止,によって廃止,により代替,に取って代わ,로 대체,에 의해 대체,\
         tarafından değiştiril,ile değiştiril,tarafından geçersiz,tarafından yerini,által felvált,váltotta fel,द्वारा प्रतिस्थापित,\
         से प्रतिस्थापित,द्वारा अधिक्रमित",
    ),
];

/// Within such a phrase, these show that it is about a part, another record, or the future.
pub(super) const OTHER_SUBJECTS: &str =
    "teilweise,nicht,werden,deels,gedeeltelijk,niet,部分,は,一部,予定,可能性,ない,은 ,는 ,일부,예정,않,kısmen, bu ";

/// Words that may stand before the phrase if the whole record is meant: `Update: this decision has been superseded by ADR 9`.
pub(super) const WHOLE_RECORD: &str = "adr and been but decision document edit fully has is it later note now proposal record rfc since the \
    annulé annulée caution important warning \
    then this update updated was aber dann diese dieser dieses dokument entscheidung hinweis inzwischen ist später und wird wurde besluit \
    beslissing deze dit werd a ce cet cette décision désormais est et été mais puis decisión es esta este fue ha luego nota pero sido y \
    decisão depois e foi decisione poi questa questo stata stato è aquesta decisió estat decyzja ta został została bylo byl rozhodnutí toto \
    beslut beslutning blev denne detta er är on päätös tämä ini keputusan telah az ezt bu karar был была было затем позже решение это \
    έχει απόφαση αυτή η この 本 は このadrは 本adrは この決定は 本決定は 已 此 本决策 此决策 该决策 本決策 本adr 이 결정은 adr은 đã định này quyết";

/// A sentence with one of these may go on in the next line: `The mail design was` … `superseded by`.
pub(super) const PASSIVE_AUXILIARIES: &str =
    "are be been being gets got is was were ist wird wurde wurden werd werden est été sont es fue sido foi stata stato";

/// Directly before the verb, these make it active: `a remplacé ADR 3`.
pub(super) const AUXILIARIES: &str = "a ha has";

/// What people write for a successor that does not exist.
pub(super) const NOTHING: &str = "false if link n na nil no none not nothing null optional tbd aucun aucune néant rien sans kein keine keinen \
    keiner keins nichts entfällt geen nada ninguna ninguno nenhum nenhuma não nessuna nessuno cap brak ingen inget tidak нет không \
    blank never number partially partly \
    pending unknown tba todo s žádné žádný nincs yok ei なし 無し 該当なし 未定 无 無 暂无 없음";

/// Prefixes that mean "no successor". The rest of the value is ignored.
pub(super) const DENIALS: [&str; 8] =
    ["none ", "nothing ", "not yet ", "no other ", "n/a ", "tbd ", "link to the ", "link to a "];

/// Filler words that can appear with a word of [`NOTHING`]: `N/A`, `none so far`, `link to the new ADR`.
pub(super) const AFTER_NOTHING: &str = "a adr any applicable at currently date decision far for known leave moment new newer now o one present \
    record replacement so successor superseded superseding the this time to yet ainda bisher có encore instant l le objet pour";

/// These statuses stay as they are. *Final* means that the status no longer changes. The others mean that the record is out of use.
pub(super) const ENDED: &str = "abandoned closed declined discontinued final obsolete rejected retired retracted withdrawn abandonné \
    abgelehnt veraltet déprécié dépréciée obsolète rejeté rejetée obsoleta obsoleto rechazada rechazado устарело 却下 廃止 非推奨 已废弃 폐기됨";

/// These begin a link to a predecessor, like *supersedes*.
pub(super) const ACTIVE: &str = "remplace reemplaza sustituye substitui sostituisce substitueix vervangt zastępuje nahrazuje ersätter \
    erstatter korvaa menggantikan заменяет αντικαθιστά 取代 替代";
