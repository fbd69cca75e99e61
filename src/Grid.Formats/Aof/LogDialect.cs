using System.Text;
using Grid.Formats.Commands;

namespace Grid.Formats.Aof;

/// <summary>Translates the forms that only logs and newer servers have to commands of the engine.</summary>
/// <remarks>A log records effects: conditions were met, and scripts and transactions appear as the commands that they ran.</remarks>
internal static class LogDialect
{
    private static readonly ReadOnlyMemory<byte> Set = "SET"u8.ToArray(), Delete = "DEL"u8.ToArray();

    /// <summary>Returns the commands to run for a logged one, or none if it is invalid. Keys are split, so a bad one does not affect others.</summary>
    /// <param name="name">The command's name in uppercase.</param>
    /// <param name="words">The command's name and arguments.</param>
    public static IEnumerable<ReadOnlyMemory<byte>[]> Translate(string name, ReadOnlyMemory<byte>[] words) => name switch
    {
        "SET" when words.Length >= 3 => [[Set, words[1], words[2], .. WithoutConditions(words[3..])]],
        "SETNX" or "GETSET" when words.Length == 3 => [[Set, words[1], words[2]]],
        "MSET" or "MSETNX" when words.Length % 2 == 1 => SetEach(words[1..], options: []),
        "MSETEX" => EndOfPairs(words, 1) is { } end ? SetEach(words[2..end], WithoutConditions(words[end..])) : [],
        "DEL" or "UNLINK" => words.Skip(1).Select(static key => new[] { Delete, key }),
        "GETDEL" or "DELEX" or "DELIFEQ" when words.Length >= 2 => [[Delete, words[1]]],
        "XADD" or "XTRIM" => [WithoutLoggedTrimOptions(words)],
        "HSETEX" => [WithFieldsLast(words, firstOption: 2, wordsPerField: 2)],
        "HPEXPIREAT" => [WithFieldsLast(words, firstOption: 3, wordsPerField: 1)],

        // A pattern refers to keys that are not known in advance, so they would not be in the engine.
        "SORT" when words.Skip(2).Zip(words.Skip(3)).Any(IsKeyPattern) => [],
        "RESTORE-ASKING" => [["RESTORE"u8.ToArray(), .. words[1..]]],
        _ => [words],
    };

    /// <summary>Returns whether a logged command has changed only the state with which Redis detects repeated XADD commands.</summary>
    /// <remarks>Redis logs the ID of every entry that it adds, so an XADD that still has <c>*</c> was a repeat.</remarks>
    public static bool HasNoEffect(string name, ReadOnlyMemory<byte>[] words)
    {
        if (name != "XADD")
            return name is "XCFGSET" or "XIDMPRECORD";
        int id = ReadTrimOptions(words, kept: []);
        bool isIdempotent = words.Take(id).Skip(2).Any(static word => Is(word, "IDMP") || Is(word, "IDMPAUTO"));
        return isIdempotent && id < words.Length && Is(words[id], "*");
    }

    /// <summary>Returns whether a logged XADD or XTRIM may have removed other entries than it states.</summary>
    /// <remarks>
    /// Redis replaces <c>MINID ~</c> with <c>MINID =</c> and the first ID of the stream's first node. With DELREF or ACKED, it also removes
    /// entries inside nodes.
    /// </remarks>
    public static bool HasInexactThreshold(ReadOnlyMemory<byte>[] words)
    {
        List<ReadOnlyMemory<byte>> kept = [];
        int end = ReadTrimOptions(words, kept);
        return kept.Exists(static word => Is(word, "DELREF") || Is(word, "ACKED"))
            && kept.Exists(static word => Is(word, "MINID"))
            && words.Take(end).Any(static word => Is(word, "=") || Is(word, "~"));
    }

    /// <summary>Returns the index of the key that a command replaces, for the commands that store a result and that the engine lacks.</summary>
    public static int? FindDestination(string name, ReadOnlyMemory<byte>[] words)
    {
        if (name.EndsWith("STORE", StringComparison.Ordinal) && !name.EndsWith("RESTORE", StringComparison.Ordinal) && words.Length > 1)
            return 1;
        int option = Array.FindLastIndex(words, static word => Is(word, "STORE") || Is(word, "STOREDIST"));
        bool stores = name is "SORT" || name.StartsWith("GEORADIUS", StringComparison.Ordinal);
        return stores && option > 1 && option + 1 < words.Length ? option + 1 : null;
    }

    /// <summary>Returns whether a command changes only what Grid does not have: a module's type, or the expiry of set members.</summary>
    public static bool IsOfSkippedType(string name) =>
        (name.Contains('.', StringComparison.Ordinal) && !name.StartsWith("KEYDB.", StringComparison.Ordinal))
        || name is "SPEXPIREAT" or "SPERSIST" or "FUNCTION" or "SCRIPT";

    public static bool Is(ReadOnlyMemory<byte> word, string keyword) => Ascii.EqualsIgnoreCase(word.Span, keyword);

    private static bool IsKeyPattern((ReadOnlyMemory<byte> Option, ReadOnlyMemory<byte> Value) pair) =>
        (Is(pair.Option, "BY") || Is(pair.Option, "GET")) && pair.Value.Span.Contains((byte)'*');

    private static IEnumerable<ReadOnlyMemory<byte>[]> SetEach(ReadOnlyMemory<byte>[] pairs, List<ReadOnlyMemory<byte>> options) =>
        pairs.Chunk(2).Select(ReadOnlyMemory<byte>[] (pair) => [Set, .. pair, .. options]);

    /// <summary>Returns the index after the pairs that follow a count, or null if the count is invalid.</summary>
    private static int? EndOfPairs(ReadOnlyMemory<byte>[] words, int index) =>
        index < words.Length && NumberText.TryParse(words[index].Span, out long count) && count > 0 && count <= (words.Length - index - 1) / 2
            ? index + 1 + ((int)count * 2)
            : null;

    private static List<ReadOnlyMemory<byte>> WithoutConditions(ReadOnlyMemory<byte>[] options)
    {
        List<ReadOnlyMemory<byte>> kept = [];
        for (int i = 0; i < options.Length; i++)
        {
            if (Is(options[i], "IFEQ") || Is(options[i], "IFNE") || Is(options[i], "IFDEQ") || Is(options[i], "IFDNE"))
                i++;
            else if (!Is(options[i], "NX") && !Is(options[i], "XX") && !Is(options[i], "GET"))
                kept.Add(options[i]);
        }

        return kept;
    }

    /// <summary>Moves the options that follow the fields of a hash command in front of them. Only Redis accepts both orders.</summary>
    private static ReadOnlyMemory<byte>[] WithFieldsLast(ReadOnlyMemory<byte>[] words, int firstOption, int wordsPerField)
    {
        int keyword = Array.FindIndex(words, Math.Min(firstOption, words.Length), static word => Is(word, "FIELDS"));
        if (keyword < 0 || keyword + 1 == words.Length || !NumberText.TryParse(words[keyword + 1].Span, out long count))
            return words;
        if (count <= 0 || count > (words.Length - keyword - 2) / wordsPerField)
            return words;
        int end = keyword + 2 + ((int)count * wordsPerField);
        return end == words.Length ? words : [.. words[..keyword], .. words[end..], .. words[keyword..end]];
    }

    /// <summary>A log has the exact threshold that trimming reached, but keeps the LIMIT. KEEPREF and deduplication change no entries.</summary>
    private static ReadOnlyMemory<byte>[] WithoutLoggedTrimOptions(ReadOnlyMemory<byte>[] words)
    {
        List<ReadOnlyMemory<byte>> kept = [.. words.Take(2)];
        int end = ReadTrimOptions(words, kept);
        return [.. kept, .. words.Skip(end)];
    }

    /// <summary>Adds the options of XADD or XTRIM that the engine needs to a list, and returns the index after the options.</summary>
    private static int ReadTrimOptions(ReadOnlyMemory<byte>[] words, List<ReadOnlyMemory<byte>> kept)
    {
        int i = 2;
        for (; i < words.Length; i++)
        {
            ReadOnlyMemory<byte> word = words[i];
            bool hasValue = i + 1 < words.Length;
            if (hasValue && (Is(word, "LIMIT") || Is(word, "IDMPAUTO") || Is(word, "IDMP")))
                i += Is(word, "IDMP") ? 2 : 1;
            else if (hasValue && (Is(word, "MAXLEN") || Is(word, "MINID")))
                kept.AddRange(word, words[i += (Is(words[i + 1], "=") || Is(words[i + 1], "~")) && i + 2 < words.Length ? 2 : 1]);
            else if (Is(word, "NOMKSTREAM") || Is(word, "DELREF") || Is(word, "ACKED"))
                kept.Add(word);
            else if (!Is(word, "KEEPREF"))
                break;
        }

        return i;
    }
}
