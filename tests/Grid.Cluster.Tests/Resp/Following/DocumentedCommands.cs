using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;

namespace Grid.Cluster.Tests.Resp.Following;

/// <summary>A write command as the server's COMMAND DOCS describes it.</summary>
internal sealed record DocumentedCommand(string[] Name, string Group, bool Blocks, DocumentedArgument[] Arguments);

/// <summary>An argument of a <see cref="DocumentedCommand"/>. A block or a choice has children.</summary>
internal sealed record DocumentedArgument(string Name, string Type, string? Token, string[] Flags, DocumentedArgument[] Children);

/// <summary>Generates a server's write commands from its own documentation, with random options in random order.</summary>
internal sealed class DocumentedCommands(RespConnection server, Random random)
{
    /// <summary>These start a full sync, affect all keys, need another server, or create a type that Grid lacks.</summary>
    private static readonly string[] Excluded =
        ["cluster", "flushall", "flushdb", "function", "migrate", "restore-asking", "sflush", "swapdb", "trimslots", "module", "array"];

    private string[] _keys = [];
    private string _group = "";
    private int _count;

    public DocumentedCommand[] All { get; } = [.. server.Send("COMMAND").Items!
        .SelectMany(static info => info.Items![9].Items!.Prepend(info))
        .Where(static info => info.Items![2].Texts.Contains("write"))
        .Select(info => Describe(server, info))
        .Where(static command => !Excluded.Contains(command.Name[0]) && !Excluded.Contains(command.Group))
        .OrderBy(static command => string.Join(' ', command.Name), StringComparer.Ordinal)];

    /// <summary>Returns commands that give a key the type that the commands of a group use.</summary>
    public List<string[]> Fill(string key, string group)
    {
        string[] members = [.. Enumerable.Range(0, random.Next(2, 7)).Select(_ => Member())];
        string commonScore = Pick("0", "");
        return group switch
        {
            "generic" => Fill(key, Pick("string", "list", "list", "set", "sorted-set", "hash", "stream")),
            "list" => [["RPUSH", key, .. random.Next(2) == 0 ? members : members.Select(_ => Pick("1", "1.0", "01", "2", "-3", "1e1"))]],
            "set" => [["SADD", key, .. members]],
            "hash" => [["HSET", key, .. members.SelectMany(field => new[] { field, Text() })]],
            "sorted-set" => [["ZADD", key, .. members.SelectMany(member => new[] { commonScore == "" ? Score() : commonScore, member })]],
            "geo" => [["GEOADD", key, .. members.SelectMany(member => new[] { Coordinate(), Coordinate(), member })]],
            "hyperloglog" => [["PFADD", key, .. members]],
            "stream" =>
            [
                .. Enumerable.Range(1, 8).Select(id => new[] { "XADD", key, $"{id}", "f", "v" }),
                ["XGROUP", "CREATE", key, "g", "0"],
                ["XGROUP", "CREATE", key, "h", Pick("0", "4", "$")],
                ["XREADGROUP", "GROUP", "g", "c", "COUNT", Pick("3", "6", "8"), "STREAMS", key, ">"],
                ["XACK", key, "g", Id(), Id(), Id(), Id()],
            ],
            _ => [["SET", key, Text()]],
        };
    }

    /// <summary>Returns a call of a command on some of the given keys. The server may reject it.</summary>
    public string[] Generate(DocumentedCommand command, string[] keys)
    {
        _keys = keys;
        _group = command.Group;
        _count = random.Next(1, 4);
        List<string[]> parts = [.. command.Arguments.Select(Generate)];

        // Servers accept many options in other places than the documented one.
        int moved = random.Next(parts.Count);
        if (random.Next(2) == 0 && command.Arguments[moved].Flags.Contains("optional"))
        {
            string[] option = parts[moved];
            parts.RemoveAt(moved);
            parts.Insert(random.Next(Math.Min(1, parts.Count), parts.Count + 1), option);
        }

        return [.. command.Name, .. parts.SelectMany(static part => part)];
    }

    private static DocumentedCommand Describe(RespConnection server, Reply info)
    {
        string name = info.Items![0].Text!;
        Dictionary<string, Reply> docs = FieldsOf(server.Send("COMMAND", "DOCS", name).Items![1]);
        return new DocumentedCommand(name.Split('|'), docs["group"].Text!, info.Items[2].Texts.Contains("blocking"), ArgumentsOf(docs));
    }

    private static Dictionary<string, Reply> FieldsOf(Reply map) =>
        map.Items!.Chunk(2).ToDictionary(static pair => pair[0].Text!, static pair => pair[1]);

    private static DocumentedArgument[] ArgumentsOf(Dictionary<string, Reply> parent) =>
    [
        .. (parent.GetValueOrDefault("arguments")?.Items ?? []).Select(FieldsOf).Select(static fields => new DocumentedArgument(
            fields["name"].Text!.Replace('_', '-'),
            fields["type"].Text!,
            fields.GetValueOrDefault("token")?.Text,
            [.. fields.GetValueOrDefault("flags")?.Texts ?? []],
            ArgumentsOf(fields))),
    ];

    /// <summary>All repeated arguments of a command occur equally often, so that they match its counts.</summary>
    private string[] Generate(DocumentedArgument argument)
    {
        if (argument.Flags.Contains("optional") && random.Next(2) == 0)
            return [];
        List<string> words = [];
        for (int i = 0; i < (argument.Flags.Contains("multiple") ? _count : 1); i++)
        {
            if (argument.Token is { } token && (i == 0 || argument.Flags.Contains("multiple_token")))
                words.Add(token);
            words.AddRange(argument.Type switch
            {
                "pure-token" => [],
                "oneof" => Generate(Pick(argument.Children)),
                "block" => argument.Children.SelectMany(Generate),
                _ => [ValueOf(argument)],
            });
        }

        return [.. words];
    }

    private string ValueOf(DocumentedArgument argument) => (argument.Name, argument.Type) switch
    {
        (_, "key") => random.Next(40) == 0 ? "" : Pick(_keys),
        (['n', 'u', 'm', ..], _) => $"{_count}",
        (_, "pattern") => Pick("#", "nosort", "missing*", $"{_keys[0]}*"),
        ("serialized-value", _) => server.Send("DUMP", Pick(_keys)).Text ?? "",
        ("seconds" or "milliseconds" or "ttl", _) => Pick("0", "1", "900000", "900000"),
        ("unix-time-seconds", _) => Pick("1", "4000000000", "4000000000"),
        ("unix-time-milliseconds", _) => Pick("1", "4000000000000", "4000000000000"),
        ("db" or "destination-db", _) => Pick("0", "1", "1", "2"),
        ("group" or "groupname", _) => Pick("g", "g", "h", "new"),
        ("id" or "start" or "stream-id" or "last-id" or "lastid" or "max-deleted-id" or "threshold", "string") =>
            Pick(Id(), Id(), Id(), ">", "20"),
        ("min-idle-time", _) => "0",
        ("min" or "max", _) => Pick("0", "2", "-1", "(1", "-inf", "+inf", "-", "+", "[a", "(b", ""),
        ("encoding", _) => Pick("u8", "i5", "i64"),
        ("ifdeq-digest" or "ifdne-digest", _) =>
            server.Send("DIGEST", Pick(_keys)) is { Type: '$', Text: { } digest } ? digest : new string('0', 16),
        ("operation", _) => Pick("AND", "OR", "XOR", "NOT"),
        ("subcommand", _) => "TODENSE",
        ("longitude" or "latitude", _) => Coordinate(),
        ("radius" or "width" or "height", _) => Pick("1", "200", "200000"),
        ("timeout", _) => "0",
        ("score" or "weight", _) or (_, "double") => Score(),
        (_, "integer") => Pick("0", "1", "1", "2", "3", "-1", "-2", "9"),
        ("member" or "field" or "element" or "pivot", _) => Member(),
        _ => _group == "stream" ? Pick("c", "d", "") : Text(),
    };

    private string Member() => Pick("a", "b", "c", "B", "1", "2", "");

    private string Text() => Pick("", "1", "10", "-2.5", "abc", "FIELDS", "\u00ff\0x");

    private string Score() => Pick("0", "1", "1", "2", "0.1", "0.7", "-0.3", "1e17", "inf", "-inf");

    private string Coordinate() => Pick("13", "13.01", "13.5", "12.99");

    private string Id() => $"{random.Next(10)}";

    private T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];
}
