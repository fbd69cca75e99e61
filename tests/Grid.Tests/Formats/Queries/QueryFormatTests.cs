using System.Linq.Expressions;
using System.Text;
using Grid.Client.Queries.Linq;
using Grid.Client.Queries.Model;
using Grid.Client.Serialization;
using Grid.Formats.Binary;
using Grid.Formats.Queries;
using Xunit;

namespace Grid.Tests.Formats.Queries;

/// <summary>Tests the encodings of queries and index definitions, and their evaluation apart from a cluster.</summary>
public sealed class QueryFormatTests
{
    /// <summary>
    /// The query <c>Where(o => o.Total > 100 &amp;&amp; o.Tags.Contains("x")).OrderByDescending(o => o.Total)</c>, in format level 2,
    /// which is no longer accepted.
    /// </summary>
    private const string Level2Query = "0202020105746F74616C000101010474616773000102070001060304753331000401010303780000000101000000";

    private const string Level2TokenCheck = "0202020105746F74616C000101010474616773" + "000100" + "00000101000000";

    private const string Level2Index = "01010104746167730002020105746F74616C00";

    private const string Level3Query =
        "7F0001010002040001050345555200010B000001010863757272656E637900020522455552220000000700010703047531313500011B0A021504030B" +
        "00010001056C696E65730000000000000100000B01020201087175616E746974790001000000000B0003020105746F74616C00010000000000000000" +
        "00";

    private const string Level3Index =
        "7F020B000001010863757272656E637900020522455552220000001800030B00010001056C696E65730000000000000100002400010B010201010373" +
        "6B75000000000000";

    private static readonly byte[] Entry = """
        {"name":"Ada \"A\"","total":100.50,"weight":0.1,"placed":"2026-01-31T10:00:00.5Z","tags":["x","y"],"lines":[{"sku":"tea","quantity":2}]}
        """u8.ToArray();

    private static Term Extended => Filter(o => o.Currency == "EUR" && o.Lines.Sum(line => line.Quantity) * o.Total > 1.5m);

    [Fact]
    public void Index_definitions_and_token_checks_keep_the_format_of_level_2()
    {
        Query query = new(
            Filter(o => o.Total > 100 && o.Tags.Contains("x")))
        { Order = [new(Translate(o => o.Total, static (t, e) => t.Value(e)), true)] };
        Assert.Equal(Level2TokenCheck, Convert.ToHexString(Level2Format.TryEncodeWithoutFilter(query)!));
        Assert.Equal(Level2Index, Convert.ToHexString(Index(o => new { o.Tags, o.Total }).Encode()));
        Assert.Equal("tags[],total", IndexDefinition.Decode(Convert.FromHexString(Level2Index)).Name);
    }

    [Fact]
    public void A_query_of_level_2_is_refused() => Assert.Contains(
        "Upgrade the client", Assert.Throws<MalformedException>(static () => Query.Decode(Convert.FromHexString(Level2Query))).Message);

    [Fact]
    public void A_unique_index_keeps_its_encoding()
    {
        const string Columns = "02020105746F74616C00";
        IndexDefinition index = Index(o => o.Total) with { Unique = new Uniqueness(Id: 300, IsVerified: true) };
        Assert.Equal("55AC0201" + Columns, Convert.ToHexString(index.Encode()));
        Assert.Equal(index.Unique, IndexDefinition.Decode(index.Encode()).Unique);
        Assert.Throws<MalformedException>(() => IndexDefinition.Decode(Convert.FromHexString("550100" + Level2Index)));
    }

    [Fact]
    public void The_formats_of_level_3_are_read_and_written_unchanged()
    {
        IndexDefinition index = Index(o => new { o.Currency, Skus = o.Lines.Select(line => line.Sku.ToUpperInvariant()) });
        Assert.Equal(Level3Query, Convert.ToHexString(new Query(Extended).Encode()));
        Assert.Equal(Level3Index, Convert.ToHexString(index.Encode()));
        Assert.Equal(Extended, Query.Decode(Convert.FromHexString(Level3Query)).Filter);
        Assert.Equal(index, IndexDefinition.Decode(Convert.FromHexString(Level3Index)));
    }

    [Fact]
    public void The_formats_of_a_direct_query_are_read_and_written_unchanged()
    {
        const string Request = "016B" + "02AABB" + "01CC" + "14" + "0203C801" + "0500000000000000" + "8002";
        const string Reply = "0103" + "01DD" + "0161" + "0700000000000000" + "00" + "027B7D";
        SiloQuery query = new("k", [0xAA, 0xBB], [0xCC], Limit: 20, [3, 200]) { RoutingVersion = 5, ShardCount = 256 };
        SiloResult result = new([3], [new QueryRow([0xDD], [.. "a"u8], 7, default, [.. "{}"u8])]);
        Assert.Equal(Request, Convert.ToHexString(QueryParts.Encode(query.Write)));
        Assert.Equal(Reply, Convert.ToHexString(QueryParts.Encode(result.Write)));
        Assert.Equal(Request, Convert.ToHexString(QueryParts.Encode(SiloQuery.Read(Convert.FromHexString(Request)).Write)));
        Assert.Equal(Reply, Convert.ToHexString(QueryParts.Encode(SiloResult.Read(Convert.FromHexString(Reply)).Write)));
        for (int length = 0; length < Request.Length; length += 2)
            Assert.Throws<MalformedException>(() => SiloQuery.Read(Convert.FromHexString(Request[..length])));
    }

    [Fact]
    public void An_entry_is_read_in_the_same_way_after_others_with_any_layout()
    {
        string[] usual = ["\"id\":", "\"name\":", "\"nome\":", "\"total\":", "\"tags\":"];
        string[] names = [.. usual, "\"Name\":", "\"n\\u0061me\":", "\"name\": ", " \"total\" :", "\"$ref\":", "\"currency\":"];
        string[] values =
        [
            "\"ada\"", "\"\\u0061da\"", "\"ad\"", "\"a long text with a \\\" after one vector\"", "7", "-1234567890.1234567890", "null",
            "[\"ada\",\"]\"]", "{\"name\":\"ada\"}",
        ];
        Term[] terms =
        [
            Filter(o => o.Name == "ada"), Filter(o => o.Name == "ada" || o.Name == "other"), Filter(o => o.Total > 5),
            Filter(o => o.Tags.Contains("ada")),
        ];
        TermEvaluator reused = new();
        BoundTerm[] bound = [.. terms.Select(reused.Bind)];
        Random random = new(1);
        for (int round = 0; round < 5000; round++)
        {
            // The usual names change now and then, so that the evaluator also learns unusual layouts.
            if (round % 500 == 499)
                usual[random.Next(usual.Length)] = Pick(names);
            IEnumerable<string> members = usual.Select(name => (random.Next(12) == 0 ? Pick(names) : name) + Pick(values));
            byte[] entry = Encoding.UTF8.GetBytes($"{{{string.Join(',', members)}}}")[..^(random.Next(20) == 0 ? random.Next(30) : 0)];
            TermEvaluator fresh = new();
            string expected = Outcome(fresh, [.. terms.Select(fresh.Bind)], entry);
            Assert.Equal(expected, Outcome(reused, bound, entry));
            Assert.DoesNotMatch("^(True False|False True)", expected);
        }

        string Pick(string[] choices) => choices[random.Next(choices.Length)];

        static string Outcome(TermEvaluator evaluator, BoundTerm[] terms, byte[] entry) =>
            evaluator.TryRead([], entry) ? $"{string.Join(' ', terms.Select(evaluator.Holds))} {evaluator.TakeRules()}" : "not JSON";
    }

    [Fact]
    public void Evaluation_allocates_nothing_for_an_entry()
    {
        TermEvaluator evaluator = new();
        BoundTerm filter = evaluator.Bind(Filter(o =>
            o.Name.Contains("a \"", StringComparison.OrdinalIgnoreCase) && o.Placed.Date.Day == 31
                && o.Weight < 1 && o.Lines.Any(line => line.Sku == "tea")));
        BoundTerm[] sum = [evaluator.Bind(Translate(o => o.Total * 2, static (t, e) => t.Value(e)))];
        QueryGroup group = new([], 1);
        Assert.Equal(0, Allocations.Least(() =>
        {
            if (evaluator.TryRead([], Entry) && evaluator.Holds(filter))
                group.Add(evaluator, sum);
        }));
        Assert.Equal(8 * 201m, group.Aggregates[0].ExactSum);
    }

    [Fact]
    public void A_corrupt_query_or_entry_fails_only_with_the_declared_exceptions()
    {
        Random random = new(1);
        Term rich = Filter(o => o.Name.Substring(1).Trim() + o.Currency != "" && o.Placed.AddMonths(1).DayOfYear > Math.Round(o.Weight, 2)
            && o.Lines.Max(line => line.Quantity) / (int)o.Total < o.Tags[0].Length);
        byte[][] queries = [new Query(Term.Or(Extended, rich)).Encode(), new Query(rich).Encode(), new Query(Extended).Encode()];
        int evaluated = 0;
        for (int round = 0; round < 20_000; round++)
        {
            (byte[] query, byte[] entry) = ([.. queries[round % 3]], [.. Entry]);
            byte[] changed = round % 2 == 0 ? query : entry;
            changed[random.Next(changed.Length)] = changed == query ? (byte)random.Next(64) : "\"\\{}[],:-e0n \0"u8[random.Next(14)];
            try
            {
                TermEvaluator evaluator = new() { NotesRounding = true };
                BoundTerm filter = evaluator.Bind(Query.Decode(query).Filter);
                evaluated += evaluator.TryRead([], entry) && evaluator.Holds(filter) ? 1 : 0;
            }
            catch (Exception declared) when (declared is MalformedException or EvaluationException)
            {
            }
        }

        Assert.InRange(evaluated, 1000, 19_000);
    }

    [Fact]
    public void Zone_offsets_agree_with_the_zone()
    {
        TimeZoneInfo.TransitionTime Sunday(int month) =>
            TimeZoneInfo.TransitionTime.CreateFloatingDateRule(new DateTime(1, 1, 1, 2, 0, 0), month, 5, DayOfWeek.Sunday);
        TimeZoneInfo zone = TimeZoneInfo.CreateCustomTimeZone("test", TimeSpan.FromHours(-3.5), null, null, null,
            [TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(
                new DateTime(1980, 1, 1), DateTime.MaxValue.Date, TimeSpan.FromHours(1), Sunday(3), Sunday(10))]);
        ZoneOffsets offsets = ZoneOffsets.Of(zone);
        foreach (int year in (int[])[1, 1970, 2026, 2100, 2404])
        {
            for (DateTime time = new(year, 1, 3); time.Year == year; time = time.AddMinutes(30))
            {
                Assert.Equal(zone.GetUtcOffset(DateTime.SpecifyKind(time, DateTimeKind.Utc)).TotalMinutes, offsets.OffsetAt(time.Ticks));
                Assert.Equal(zone.GetUtcOffset(time).TotalMinutes, offsets.OffsetAtClock(time.Ticks));
            }
        }
    }

    [Fact]
    public void Folded_text_is_equal_exactly_if_it_is_equal_ignoring_case()
    {
        for (int code = 0; code < 0x20000; code++)
        {
            if (!Rune.TryCreate(code, out Rune letter))
                continue;
            foreach (Rune other in (Rune[])[Rune.ToUpperInvariant(letter), Rune.ToLowerInvariant(letter)])
            {
                if (other != letter)
                    Assert.Equal(
                        string.Equals($"{letter}", $"{other}", StringComparison.OrdinalIgnoreCase), Folded(letter).Equals(Folded(other)));
            }
        }

        static Term Folded(Rune letter) => Comparisons.Folded(Term.Constant(QueryValue.Of($"{letter}")), ignoresCase: true);
    }

    private static Term Filter(Expression<Func<Order, bool>> predicate) =>
        Translate(predicate, static (translator, body) => translator.Condition(body));

    private static IndexDefinition Index<T>(Expression<Func<Order, T>> members) => Translate(members, IndexColumns.Translate);

    private static TResult Translate<T, TResult>(Expression<Func<Order, T>> lambda, Func<Translator, Expression, TResult> translate) =>
        translate(new Translator(lambda.Parameters[0], null, SystemTextJsonType.Of(typeof(Order), JsonSettings.Options)), lambda.Body);

    private sealed record Line(string Sku, int Quantity);

    private sealed record Order(
        string Name, decimal Total, double Weight, DateTime Placed, string[] Tags, List<Line> Lines, string Currency = "EUR");
}
