using Xunit;
using Scored = System.Collections.Generic.KeyValuePair<string, double>;

namespace Grid.Core.Tests.Commands.Models;

internal sealed class SortedSetModel(Random random, int members, int batchSize) : CollectionModel(random, members, batchSize)
{
    private readonly Dictionary<string, Dictionary<string, double>> _sets = new() { ["a"] = [], ["b"] = [] };

    protected override void Grow(string key) => Add(key, "CH", SomeMembers(_sets[key].Count < Members / 2 ? Members : 1));

    protected override void Step(string key, string other) =>
        Pick<Action>(() => StepMembers(key), () => StepRanges(key, other), () => StepSeveralKeys(key, other))();

    protected override void Verify(string key)
    {
        Expect(Pairs(ByScore(_sets[key])), "ZRANGE", key, 0, -1, "WITHSCORES");
        CheckPages("ZSCAN", "zset", key, width: 2, Pairs(ByMember(_sets[key])));
    }

    private static List<Scored> ByMember(IEnumerable<Scored> set) => [.. set.OrderBy(static pair => pair.Key, StringComparer.Ordinal)];

    private static List<Scored> ByScore(IEnumerable<Scored> set) => [.. ByMember(set).OrderBy(static pair => pair.Value)];

    private static List<Scored> Directed(List<Scored> range, bool isReversed) => isReversed ? [.. Enumerable.Reverse(range)] : range;

    private static IEnumerable<object> Pairs(IEnumerable<Scored> range) => range.SelectMany(static pair => new object[] { pair.Key, pair.Value });

    private static IEnumerable<string> Names(IEnumerable<Scored> range) => range.Select(static pair => pair.Key);

    private double Score() => Random.Next(-Members, Members) / 2 / 4.0;

    private void StepMembers(string key)
    {
        Dictionary<string, double> set = _sets[key];
        (string member, string[] some, double score, int count) = (Member(), SomeMembers(), Score(), Index());
        int rank = ByScore(set).FindIndex(pair => pair.Key == member);
        Pick<Action>(
            () => Add(key, Pick("NX", "XX", "GT", "LT"), some),
            () => Expect(set[member] = set.GetValueOrDefault(member) + score, "ZINCRBY", key, score, member),
            () => Expect(some.Count(set.Remove), "ZREM", key, some),
            () => Expect(set.Count, "ZCARD", key),
            () => Expect(rank < 0 ? null : set[member], "ZSCORE", key, member),
            () => Expect(some.Select(name => set.TryGetValue(name, out double found) ? found : (double?)null), "ZMSCORE", key, some),
            () => Expect(rank < 0 ? null : new[] { rank, set[member] }, "ZRANK", key, member, "WITHSCORE"),
            () => Expect(rank < 0 ? null : set.Count - 1 - rank, "ZREVRANK", key, member),
            () =>
            {
                string[][] pairs = [.. Ask("ZRANDMEMBER", key, count, "WITHSCORES").Texts.Chunk(2)];
                CheckChoices([.. pairs.Select(static pair => pair[0])], count, set.Keys);
                Assert.All(pairs, pair => Assert.Equal($"{set[pair[0]]}", pair[1]));
            },
            () => Verify(key))();
    }

    private void StepRanges(string key, string other)
    {
        Dictionary<string, double> set = _sets[key];
        (string by, bool isReversed, bool isOpen) = (Pick("RANK", "SCORE", "LEX"), Pick(true, false), Pick(true, false));
        (int start, int stop, double low, double high, string from, string to) = (Index(), Index(), Score(), Score(), Member(), Member());
        (List<Scored> range, string min, string max) = by switch
        {
            "RANK" => (Slice(ByScore(set), start, stop), $"{start}", $"{stop}"),
            "SCORE" => (ByScore(set.Where(pair => Within(pair.Value.CompareTo(low), pair.Value.CompareTo(high)))), Bound("", low), Bound("", high)),
            _ => (
                ByMember(set.Where(pair => Within(string.CompareOrdinal(pair.Key, from), string.CompareOrdinal(pair.Key, to)))),
                Bound("[", from),
                Bound("[", to)),
        };
        int offset = Random.Next(4), limit = Pick(-1, 0, 3, Members);
        List<Scored> selected = by == "RANK"
            ? Slice(Directed(ByScore(set), isReversed), start, stop)
            : [.. Directed(range, isReversed).Skip(offset).Take(limit < 0 ? int.MaxValue : limit)];
        string[] bounds = isReversed && by != "RANK" ? [max, min] : [min, max], direction = isReversed ? ["REV"] : [];
        object[] limits = by == "RANK" ? [] : ["LIMIT", offset, limit], kind = by == "RANK" ? [] : [$"BY{by}"];
        Pick<Action>(
            () => Expect(Names(selected), "ZRANGE", key, bounds, kind, direction, limits),
            () => Expect(Names(selected), $"Z{direction.FirstOrDefault()}RANGE{kind.FirstOrDefault()}", key, bounds, limits),
            () => Expect((_sets[other] = selected.ToDictionary()).Count, "ZRANGESTORE", other, key, bounds, kind, direction, limits),
            () => Expect(range.Count(pair => set.Remove(pair.Key)), $"ZREMRANGEBY{by}", key, min, max),
            by == "RANK"
                ? () => Expect(set.Count, "ZCOUNT", key, "-inf", "+inf")
                : () => Expect(range.Count, by == "LEX" ? "ZLEXCOUNT" : "ZCOUNT", key, min, max))();

        bool Within(int toLow, int toHigh) => isOpen ? toLow > 0 && toHigh < 0 : toLow >= 0 && toHigh <= 0;

        string Bound(string closed, object value) => $"{(isOpen ? "(" : closed)}{value}";
    }

    private void StepSeveralKeys(string key, string other)
    {
        (string end, int count, string operation) = (Pick("MIN", "MAX"), Random.Next(1, 5), Pick("ZUNION", "ZINTER", "ZDIFF"));
        string? first = new[] { key, other }.FirstOrDefault(name => _sets[name].Count > 0);
        string aggregate = Pick("SUM", "MIN", "MAX");
        object[] options = operation == "ZDIFF" ? [] : ["WEIGHTS", 1, 2, "AGGREGATE", aggregate];
        Pick<Action>(
            () => Expect(Pairs(Pop(key, count)), $"ZPOP{end}", key, count),
            () => Expect(first is null ? null : Pairs(Pop(first, 1)).Prepend(first), $"BZPOP{end}", key, other, 0),
            () => Expect(PopMany(count), "ZMPOP", 2, key, other, end, "COUNT", count),
            () => Expect(PopMany(1), "BZMPOP", 0, 2, key, other, end),
            () => Expect(Pairs(ByScore(Combine())), operation, 2, key, other, options, "WITHSCORES"),
            () => Expect((_sets["a"] = Combine()).Count, $"{operation}STORE", "a", 2, key, other, options),
            () => Expect(_sets[key].Keys.Intersect(_sets[other].Keys).Count(), "ZINTERCARD", 2, key, other))();

        List<Scored> Pop(string name, int taken)
        {
            List<Scored> popped = [.. Directed(ByScore(_sets[name]), end == "MAX").Take(taken)];
            popped.ForEach(pair => _sets[name].Remove(pair.Key));
            return popped;
        }

        object[]? PopMany(int taken) => first is null ? null : [first, Pop(first, taken).Select(static pair => Pairs([pair]))];

        Dictionary<string, double> Combine() => operation == "ZDIFF"
            ? _sets[key].Where(pair => !_sets[other].ContainsKey(pair.Key)).ToDictionary()
            : _sets[key].Concat(_sets[other].Select(static pair => new Scored(pair.Key, 2 * pair.Value)))
                .GroupBy(static pair => pair.Key, static pair => pair.Value)
                .Where(scores => operation == "ZUNION" || scores.Count() == 2)
                .ToDictionary(
                    static scores => scores.Key,
                    scores => aggregate == "SUM" ? scores.Sum() : aggregate == "MIN" ? scores.Min() : scores.Max());
    }

    private void Add(string key, string option, string[] names)
    {
        Dictionary<string, double> set = _sets[key];
        Scored[] pairs = [.. names.Select(name => new Scored(name, Score()))];
        int counted = 0;
        foreach ((string name, double score) in pairs)
        {
            bool exists = set.TryGetValue(name, out double old);
            if (exists ? option == "NX" || (option == "GT" && score < old) || (option == "LT" && score > old) : option == "XX")
                continue;
            counted += !exists || (option == "CH" && score != old) ? 1 : 0;
            set[name] = score;
        }

        Expect(counted, "ZADD", key, option, pairs.Select(static pair => new object[] { pair.Value, pair.Key }));
    }
}
