namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>Generates commands from <see cref="CommandTemplates"/>, and corrupts some of them.</summary>
/// <param name="random">The source of all choices.</param>
/// <param name="members">The number of distinct members, which determines the size of collections.</param>
internal sealed class CommandGenerator(Random random, int members)
{
    private static readonly string[] Junk = ["", "x", "-1", "0", "1.5", "007", "nan", "9223372036854775807", "-9223372036854775808"];

    public string[] Next()
    {
        string template = CommandTemplates.All[random.Next(CommandTemplates.All.Length)];
        List<string> command = [];
        Expand(template.TrimStart('!').Split(' '), command);
        if (template[0] != '!' && random.Next(6) == 0)
            Corrupt(command);
        return [.. command];
    }

    private void Corrupt(List<string> command)
    {
        int index = random.Next(1, command.Count), choice = random.Next(4);
        if (choice == 0)
            command.RemoveAt(index);
        else if (choice == 1)
            command.Insert(index + 1, Pick(Junk));
        else
            command[index] = Pick(Junk);
    }

    private void Expand(ReadOnlySpan<string> tokens, List<string> command)
    {
        for (int i = 0; i < tokens.Length; i++)
        {
            if (tokens[i] is not ("[" or "{"))
            {
                command.Add(Fill(Pick(tokens[i].Split('|'))));
                continue;
            }

            int start = i + 1, times = tokens[i] == "[" ? random.Next(2) : random.Next(random.Next(3) == 0 ? members : 3);
            for (int depth = 1; depth > 0;)
                depth += tokens[++i] switch { "[" or "{" => 1, "]" or "}" => -1, _ => 0 };
            while (times-- > 0)
                Expand(tokens[start..i], command);
        }
    }

    private string Fill(string token) => token switch
    {
        "$key" => $"{Pick("s", "h", "l", "t", "z")}{random.Next(3)}",
        "$string" => Key('s'),
        "$hash" => Key('h'),
        "$list" => Key('l'),
        "$set" => Key('t'),
        "$zset" => Key('z'),
        "$member" => random.Next(12) == 0 ? Pick("", "\u0001", "\xff", "a*", "m1\u0001") : $"{Pick("m", "")}{random.Next(members / 2)}",
        "$weightKey" => $"w{Fill("$member")}",
        "$rowKey" => $"r{Fill("$member")}",
        "$value" => random.Next(2) == 0 ? Fill("$integer") : new string(random.GetItems("abc\0\xff".AsSpan(), random.Next(20))),
        "$integer" => random.Next(8) == 0 ? Pick("9223372036854775807", "-9223372036854775808") : $"{random.Next(-20, 20)}",
        "$operand" => $"{random.NextInt64(-1L << 62, 1L << 62) >> random.Next(63)}",
        "$index" => $"{(random.Next(2) == 0 ? random.Next(-4, 5) : random.Next(-members, members))}",
        "$count" => $"{random.Next(6)}",
        "$bit" => $"{random.Next(150)}",
        "$width" => Pick("u1", "u5", "u8", "u63", "i1", "i7", "i16", "i64"),
        "$score" => random.Next(25) == 0 ? Pick("inf", "-inf", "+inf", "1e2") : $"{random.Next(-20, 20) / 4.0}",
        "$weight" => Pick("1", "2", "-1", "0.5"),
        "$bound" => Pick("", "", "(") + (random.Next(4) == 0 ? Pick("-inf", "+inf") : Fill("$score")),
        "$lex" => random.Next(4) == 0 ? Pick("-", "+") : Pick("[", "(") + Fill("$member"),
        "$longitude" => $"{random.Next(10_000_000, 12_000_000) / 1e6}",
        "$latitude" => $"{random.Next(50_000_000, 52_000_000) / 1e6}",
        "$length" => random.Next(12) == 0 ? Pick("0", "-1", "x") : $"{random.Next(200)}",
        "$timeout" => Pick("0", "1", "0.01"),
        "$pattern" => "m*1?[]^-\\a" is var alphabet && random.Next(2) == 0
            ? new string(random.GetItems(alphabet.AsSpan(), random.Next(1, 6)))
            : Pick("*", "m*", "*1", "?", "m[0-3]", "[^m]*", "a\\*", "*?*1*"),
        _ => token,
    };

    /// <summary>Returns a key that usually has the type for which the prefix stands.</summary>
    private string Key(char prefix) => random.Next(25) == 0 ? Fill("$key") : $"{prefix}{random.Next(3)}";

    private string Pick(params ReadOnlySpan<string> choices) => choices[random.Next(choices.Length)];
}
