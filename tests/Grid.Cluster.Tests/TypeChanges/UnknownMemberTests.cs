using System.ComponentModel.DataAnnotations;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Grid.Client;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests that a read-modify-write keeps unknown members. The grid is strict, so a false report fails too.</summary>
public sealed class UnknownMemberTests : IAsyncDisposable
{
    private static readonly GridProcedureReference<string, int> Increase = new("increase", static key => [key]);
    private static readonly GridProcedureReference<string, int> Erase = new("erase", static key => [key]);

    private readonly ObservedGrid _host = new(
        isStrict: true,
        new InlineProcedure<string>(Increase, static async (context, key) =>
        {
            Line line = (await context.GetAsync<Line>(key)).Value!;
            await context.SetAsync(key, line with { Count = line.Count + 1 });
            return 0;
        }),
        new InlineProcedure<string>(Erase, static async (context, key) =>
        {
            Line line = (await context.GetAsync<Line>(key)).Value!;
            context.DropUnknownMembers();
            await context.SetAsync(key, line);
            return 0;
        }));

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public async Task Updates_transactions_and_procedures_keep_a_member_and_a_plain_set_does_not()
    {
        IKeyspace<string, Line> lines = _host.As<Line>();
        IKeyspace<string, Line> decorated = DispatchProxy.Create<IKeyspace<string, Line>, Decorator>();
        ((Decorator)decorated).Inner = lines;
        IKeyspace<string, Line> json = _host.Grid.GetKeyspace<string, Line>(lines.Name, new() { Serializer = GridJsonSerializer.Instance });
        await _host.As<NextLine>().SetAsync("a", new("tea", 0, "gift"));
        foreach (IKeyspace<string, Line> keyspace in new[] { lines, decorated, json })
            await keyspace.UpdateAsync("a", static line => new Line("tea", line.Value!.Count + 1));
        await _host.Grid.RunTransactionAsync(async tx =>
        {
            for (int i = 0; i < 2; i++)
                tx.Set(lines, "a", new Line("tea", (await tx.GetAsync(lines, "a")).Value!.Count + 1));
        });
        await lines.Bytes.CallAsync(Increase, "a");
        Assert.Equal(new("tea", 6, "gift"), await _host.GetAsync<NextLine>("a"));

        await lines.SetAsync("a", (await lines.GetEntryAsync("a")).Value!);
        Assert.Null((await _host.GetAsync<NextLine>("a")).Note);
    }

    [Fact]
    public async Task Members_follow_the_entry_an_instance_and_an_ID()
    {
        await ExpectAsync<Shape>("{'$type':'circle','x':1,'r':1}", _ => new Circle(1), "{'$type':'circle','r':1,'x':1}");
        await ExpectAsync<Point>("{'$type':'point','n':0,'z':1e400}", _ => new(0), "{'$type':'point','n':0,'z':1e400}");
        await ExpectAsync<Box<int[]>>("{'v':[1],'x':1}", box => new([.. box.V, 2]), "{'v':[1,2],'x':1}");
        await ExpectAsync<Box<Line[]>>("{'v':[{'product':'tea','count':1,'x':1}]}", _ => new([]), "{'v':[]}");
        await ExpectAsync<Pair>("{'a':{'v':1,'x':1},'b':{'v':2}}", pair => new(pair.B, pair.A), "{'a':{'v':2},'b':{'v':1,'x':1}}");
        await ExpectAsync<Box<Stack<Point>>>("{'v':[{'n':1,'x':1},{'n':2,'x':2}]}", box => box, "{'v':[{'n':1,'x':1},{'n':2,'x':2}]}");
        await ExpectAsync<Keyed[]>("[{'k':1,'n':0,'x':1},{'k':2,'n':0,'x':2}]", _ => [new(3, 0), new(2, 5)],
            "[{'k':3,'n':0},{'k':2,'n':5,'x':2}]");
        await ExpectAsync<Box<Keyed>>("{'v':{'k':1,'n':0,'x':1}}", _ => new(new Keyed(2, 0)), "{'v':{'k':2,'n':0}}");
        await ExpectAsync<Box<Keyed?>>("{'v':{'k':0,'n':1,'x':1}}", _ => new((Keyed?)null), "{'v':null}");
        await ExpectAsync<Box<IEnumerable<Keyed>>>("{'v':[{'k':1,'n':1,'x':[{}],'y':null}]}",
            box => new(box.V.Select(one => one with { N = 2 })), "{'v':[{'k':1,'n':2,'x':[{}],'y':null}]}");
        await ExpectAsync<Box<Empty>>("{'v':{ 'x':1, 'y':2 }}", box => box, "{'v':{'x':1,'y':2}}");
    }

    [Fact]
    public async Task An_ID_identifies_an_object_only_within_its_parent()
    {
        const string Stored = "[{'id':1,'lines':[{'k':1,'n':0,'x':1}]},{'id':2,'lines':[{'k':1,'n':0,'x':2}]}]";
        await ExpectAsync<Order[]>(Stored, _ => [new(3, [new(1, 5)]), new(2, [new(1, 6)])],
            "[{'id':3,'lines':[{'k':1,'n':5}]},{'id':2,'lines':[{'k':1,'n':6,'x':2}]}]");
    }

    [Fact]
    public async Task A_position_an_empty_ID_and_a_member_of_an_object_that_stays_prove_nothing()
    {
        const string Tea = "{'product':'tea','count':1,'x':1}";
        await ExpectDropAsync<Box<Line>>($"{{'v':{Tea}}}", _ => new(new Line("tea", 1)), "{'v':{'product':'tea','count':1}}");
        await ExpectDropAsync<Dictionary<string, Point>>("{'a':{'n':1,'x':1}}", _ => new() { ["a"] = new(3) }, "{'a':{'n':3}}");
        await ExpectDropAsync<Keyed[]>("[{'k':0,'n':1,'x':1}]", _ => [new(0, 2)], "[{'k':0,'n':2}]");
        await ExpectDropAsync<Line[]>($"[{Tea}]", old => [old[0], new(old[0].Product, 2)], $"[{Tea},{{'product':'tea','count':2}}]");
        await ExpectDropAsync<Keyed>("{'k':1,'n':1,'x':1}", _ => new(2, 1), "{'k':2,'n':1}");
    }

    [Fact]
    public async Task A_shared_string_proves_nothing_and_neither_does_an_entry_without_a_common_value()
    {
        await ExpectDropAsync<Line[]>("[{'product':'tea','count':1,'x':1}]", old => [old[0].Add(1)], "[{'product':'tea','count':2}]");
        await ExpectDropAsync<Line>("{'product':'tea','count':0,'x':1}", _ => new("milk", 0), "{'product':'milk','count':0}");
        await ExpectDropAsync<Point>("{'n':1,'x':1}", _ => new(2), "{'n':2}");
    }

    [Fact]
    public async Task A_known_member_that_the_caller_removes_stays_removed()
    {
        await ExpectAsync<Sparse>("{'TEXT':'a','n':1,'length':1,'card':'4242','x':1}", _ => new(null, 1), "{'n':1,'length':0,'x':1}");
        await ExpectAsync<Extensible>("{'x':1,'inner':{'n':1,'y':1}}", value => value with { Rest = null }, "{'inner':{'n':1,'y':1}}");
        await ExpectAsync<Box<JsonObject>>("{'v':{'a':1},'x':1}", box => box.V.Remove("a") ? box : null!, "{'v':{},'x':1}");
    }

    [Fact]
    public async Task The_changes_of_a_callback_are_kept()
    {
        await ExpectAsync<Box<Wallet>>("{'v':{'euros':1,'lines':[{'k':2,'n':2,'x':2},{'k':1,'n':1,'x':1}]},'x':3}", box => box,
            "{'v':{'cents':100,'lines':[{'k':1,'n':1,'x':1},{'k':2,'n':2,'x':2}]},'x':3}");
    }

    [Fact]
    public async Task An_option_of_a_call_a_keyspace_a_transaction_or_a_procedure_drops_the_members()
    {
        IKeyspace<string, Line> lines = _host.As<Line>();
        IKeyspace<string, Line> dropping = _host.Grid.GetKeyspace<string, Line>(lines.Name, new() { DropUnknownMembers = true });
        Func<Task>[] updates =
        [
            async () => await lines.UpdateAsync("a", static old => old.Value!, options: new() { DropUnknownMembers = true }),
            async () => await dropping.UpdateAsync("a", static old => old.Value!),
            async () => await _host.Grid.RunTransactionAsync(tx => RewriteAsync(tx, dropping)),
            async () => await _host.Grid.RunTransactionAsync(tx => RewriteAsync(tx, lines), new() { DropUnknownMembers = true }),
            async () => await lines.Bytes.CallAsync(Erase, "a"),
        ];
        foreach (Func<Task> update in updates)
        {
            await _host.As<NextLine>().SetAsync("a", new("tea", 1, "gift"));
            await update();
            Assert.Equal("""{"product":"tea","count":1}""", await _host.GetAsync<string>("a"));
        }

        await _host.As<NextLine>().SetAsync("a", new("tea", 1, "gift"));
        await dropping.UpdateAsync("a", static old => old.Value!, options: new() { DropUnknownMembers = false });
        Assert.Equal("gift", (await _host.GetAsync<NextLine>("a")).Note);

        static async Task RewriteAsync(IGridTransaction tx, IKeyspace<string, Line> keyspace) =>
            tx.Set(keyspace, "a", (await tx.GetAsync(keyspace, "a")).Value!);
    }

    /// <summary>The model is the next release, which applies the same edits to a type that has the member.</summary>
    [Fact]
    public async Task Random_edits_of_a_list_give_the_result_of_the_next_release_or_are_refused()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            Random random = new(seed);
            NextLine[] stored = [.. Enumerable.Range(0, random.Next(7)).Select(i => new NextLine($"p{random.Next(2)}", 1, $"note {i}"))];
            (int Index, int Added)[] edits =
                [.. Enumerable.Range(-1, stored.Length + 1).Where(_ => random.Next(4) > 0).Select(i => (i, random.Next(8) / 7))];
            random.Shuffle(edits);
            await _host.As<NextLine[]>().SetAsync("a", stored);

            Exception? refusal = await Record.ExceptionAsync(async () => await _host.As<Line[]>().UpdateAsync("a", old =>
                [.. edits.Select(edit => edit.Index < 0 ? new Line("new", 1) : old.Value![edit.Index].Add(edit.Added))]));

            // A copy has no identity, and a new element may be a removed one whose product has changed.
            bool isAmbiguous = edits.Any(static edit => edit is { Index: >= 0, Added: > 0 })
                || (edits.Any(static edit => edit.Index < 0) && edits.Length <= stored.Length);
            Assert.Equal((seed, isAmbiguous), (seed, refusal is GridSerializationException));
            IEnumerable<NextLine> edited =
                edits.Select(edit => edit.Index < 0 ? new NextLine("new", 1, null) : stored[edit.Index] with { Count = 1 + edit.Added });
            Assert.Equal(isAmbiguous ? stored : [.. edited], await _host.GetAsync<NextLine[]>("a"));
        }
    }

    [Fact]
    public async Task A_value_takes_its_members_to_another_key_and_a_deleted_entry_leaves_none()
    {
        IKeyspace<string, Line> lines = _host.As<Line>();
        await _host.As<NextLine>().SetManyAsync([new("a", new("tea", 1, "gift")), new("c", new("rice", 1, "old"))]);
        await lines.SetAsync("b", new("milk", 2));
        await _host.Grid.RunTransactionAsync(async tx =>
        {
            GridValue<Line>[] read = await tx.GetManyAsync(lines, ["a", "b", "c"]);
            tx.Set(lines, "a", read[1].Value!);
            tx.Set(lines, "b", read[0].Value!);
            tx.Delete(lines, "c");
            tx.Set(lines, "c", new Line("salt", 1));
        });
        GridValue<NextLine>[] all = await _host.As<NextLine>().GetManyAsync(["a", "b", "c"]);
        Assert.Equal([null, "gift", null], all.Select(static line => line.Value!.Note));
    }

    [Fact]
    public async Task The_elements_of_hashes_and_lists_keep_their_members_by_their_instances_and_IDs()
    {
        IKeyspace keys = _host.As<Keyed>().Bytes;
        await keys.GetHash<int, NextKeyed>("hash").SetManyAsync([new(1, new(1, 0, "1")), new(2, new(2, 0, "2")), new(3, new(3, 0, "3"))]);
        await keys.GetList<NextKeyed>("list").PushManyAsync([new(0, 0, "1"), new(2, 0, "2")]);
        await _host.Grid.RunTransactionAsync(async tx =>
        {
            GridHash<int, Keyed> hash = tx.Enlist(keys.GetHash<int, Keyed>("hash"));
            Keyed first = (await hash.GetAsync(1)).Value!;
            Keyed second = (await hash.GetManyAsync([4, 2, 3]))[1].Value!;
            await hash.RemoveAsync(3);
            tx.Add(hash, fields => fields.SetManyAsync([new(1, first with { N = 1 }), new(2, second with { N = 1 }), new(3, new(3, 1))]));
            GridList<Keyed> list = tx.Enlist(keys.GetList<Keyed>("list"));
            await list.PushAsync((await list.PopAsync()).Value!);
            await list.SetAsync(0, (await list.GetAsync(0)).Value! with { N = 1 });
            await list.PushAsync(new Keyed(3, 0));
        });
        Assert.Equal([new(1, 1, "1"), new(2, 1, "2"), new(3, 1, null)], await keys.GetHash<int, NextKeyed>("hash").GetValuesAsync());
        Assert.Equal([new(2, 1, "2"), new(0, 0, "1"), new(3, 0, null)], await keys.GetList<NextKeyed>("list").RangeAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_object_in_a_hash_field_does_not_inherit_members(bool readsAll)
    {
        await using ObservedGrid lenient = new(isStrict: false);
        IKeyspace keys = lenient.As<Line>().Bytes;
        await keys.GetHash<int, NextLine>("hash").SetAsync(1, new("tea", 1, "gift"));
        await lenient.Grid.RunTransactionAsync(async tx =>
        {
            GridHash<int, Line> hash = tx.Enlist(keys.GetHash<int, Line>("hash"));
            await (readsAll ? hash.GetValuesAsync().AsTask() : (Task)hash.GetAsync(1).AsTask());
            await hash.SetAsync(1, new("milk", 1));
        });
        Assert.Equal([new("milk", 1, null)], await keys.GetHash<int, NextLine>("hash").GetValuesAsync());
        Assert.Equal(["dropped"], lenient.Outcomes);
    }

    private async Task ExpectDropAsync<T>(string stored, Func<T, T> update, string expected)
    {
        await Assert.ThrowsAsync<GridSerializationException>(() => ExpectAsync(stored, update, expected));
        Assert.Equal(stored, (await _host.GetAsync<string>("a")).Replace('"', '\''));
        await using ObservedGrid lenient = new(isStrict: false);
        await ExpectAsync(stored, update, expected, lenient);
        Assert.Equal(["dropped"], lenient.Outcomes);
        Assert.Contains("'x'", Assert.Single(lenient.Warnings), StringComparison.Ordinal);
    }

    private async Task ExpectAsync<T>(string stored, Func<T, T> update, string expected, ObservedGrid? host = null)
    {
        host ??= _host;
        await host.As<string>().SetAsync("a", stored.Replace('\'', '"'));
        await host.As<T>().UpdateAsync("a", old => update(old.Value!));
        Assert.Equal(expected, (await host.GetAsync<string>("a")).Replace('"', '\''));
    }

    public class Decorator : DispatchProxy
    {
        public object? Inner { get; set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => targetMethod!.Invoke(Inner, args);
    }

    public sealed record Line(string Product, int Count)
    {
        public Line Add(int count) => count == 0 ? this : this with { Count = Count + count };
    }

    private sealed record NextLine(string Product, int Count, string? Note);

    private sealed record Box<T>(T V);

    private sealed record Pair(Box<int> A, Box<int> B);

    private readonly record struct Point(int N);

    private sealed record Keyed([property: Key] int K, int N);

    private sealed record NextKeyed(int K, int N, string? Note);

    [JsonDerivedType(typeof(Circle), "circle")]
    private abstract record Shape;

    private sealed record Circle(int R) : Shape;

    private sealed record Sparse([property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Text, int N)
    {
        public int Length => Text?.Length ?? 0;

        [JsonIgnore]
        public string? Card { get; set; }
    }

    private sealed record Empty;

    private sealed record Order(int Id, Keyed[] Lines);

    private sealed class Wallet : IJsonOnDeserialized
    {
        public long Cents { get; set; }

        public List<Keyed> Lines { get; set; } = [];

        [JsonExtensionData]
        public Dictionary<string, JsonElement> Rest { get; set; } = [];

        public void OnDeserialized()
        {
            Lines.Sort(static (left, right) => left.K.CompareTo(right.K));
            if (Rest.Remove("euros", out JsonElement euros))
                Cents = euros.GetInt64() * 100;
        }
    }

    private sealed record Extensible(Point Inner)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Rest { get; init; }
    }
}
