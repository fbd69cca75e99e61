using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Data.Common;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Grid.EntityFrameworkCore.Caching.Lookups;

/// <summary>Accepts the SQL whose result depends only on one row and on its parameters, and identifies that result. Thread-safe.</summary>
/// <param name="table">The table's name as the SQL has it.</param>
/// <param name="format">Identifies the encoding of the result.</param>
internal sealed partial class LookupQuery(string table, string format)
{
    private const int MaxTexts = 64;
    private const int FingerprintBytes = 18;
    private const string Identifier = """(?:"[^"]+"|\[[^\]]+\]|`[^`]+`|\w+)""";
    private const string Column = $@"{Identifier}\.{Identifier}";

    private static readonly HashSet<string> PureWords = new(
        "AND OR NOT IS NULL IN ANY TRUE FALSE LIKE COALESCE CASE WHEN THEN ELSE END CAST AS BIT TINYINT SMALLINT INT BIGINT LIMIT"
            .Split(' '),
        StringComparer.OrdinalIgnoreCase);

    /// <summary>The hash of each accepted text, and null for the others.</summary>
    private readonly ConcurrentDictionary<string, string?> _texts = [];

    public bool ReadsOneTable(string sql) => HashOf(sql) is not null;

    /// <summary>Returns a hash of the database, the user, the SQL and its parameters, or null if the result cannot be cached.</summary>
    public string? Fingerprint(DbCommand query, string session)
    {
        if (HashOf(query.CommandText) is not { } hash)
            return null;
        DbConnection connection = query.Connection!;
        StringBuilder text = new(hash, capacity: 512);
        text.AppendJoin('\0', connection.ConnectionString, connection.DataSource, connection.Database, session);
        foreach (DbParameter parameter in query.Parameters)
        {
            if (RowCodec.Describe(parameter.Value) is not { } value)
                return null;
            text.Append('\0').Append(value);
        }

        return Hash(text.ToString());
    }

    private static string Hash(string text) =>
        Base64Url.EncodeToString(SHA256.HashData(MemoryMarshal.AsBytes(text.AsSpan())).AsSpan(0, FingerprintBytes));

    [GeneratedRegex(
        $@"\ASELECT (?:TOP\(1\) )?{Column}(?:, {Column})*\s+FROM (?<table>{Column}|{Identifier}) AS {Identifier}\s+WHERE (?<test>.+)\z",
        RegexOptions.Singleline)]
    private static partial Regex Select { get; }

    /// <summary>Matches literals, parameters and columns, and captures all other words, including the names of functions.</summary>
    [GeneratedRegex($@"N?'[^']*'|@\w+|(?>{Column})(?!\()|\d+\b|(?<word>@@|{Identifier})")]
    private static partial Regex Terms { get; }

    private string? HashOf(string sql)
    {
        if (_texts.TryGetValue(sql, out string? hash))
            return hash;
        Match select = Select.Match(sql);
        bool isPure = select.Groups["table"].Value == table && Terms.Matches(select.Groups["test"].Value)
            .All(static term => term.Groups["word"] is not { Success: true } word || PureWords.Contains(word.Value));
        hash = isPure ? Hash(format + sql) : null;
        if (_texts.Count < MaxTexts)
            _texts[sql] = hash;
        return hash;
    }
}
