using System.Buffers;
using System.Collections.Immutable;
using System.Globalization;
using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client;
using Grid.Testing;
using Xunit;

namespace Grid.Cluster.Tests.Patches;

/// <summary>Tests that a patch is refused, with its reason, wherever its result could differ from that of C#.</summary>
public sealed class PatchRefusalTests : IDisposable
{
    private const string Name = "values";

    private readonly InProcessGrid _grid = new(
        configure: static options => options.ShardCount = 1, configureClient: static client => client.Timeout = Until.Limit);

    private IKeyspace<int, string> Texts => _grid.GetKeyspace<int, string>(Name);

    public void Dispose() => _grid.Dispose();

    [Fact]
    public async Task Code_that_the_primary_cannot_run_is_refused()
    {
        await RefusedAsync<Invoice>(p => p.Set(i => i.Trimmed, " a "), "Invoice.Trimmed have code");
        await RefusedAsync<Invoice>(p => p.Set(i => i.Gross, 1), "computed or ignored");
        await RefusedAsync<Invoice>(p => p.Increment(i => i.Net, 1), "Invoice.Gross is computed from Net");
        await RefusedAsync<Invoice>(p => p.Increment(i => i.Tax, 1), "Invoice.Gross is computed from Tax");
        await RefusedAsync<Invoice>(p => p.Append(i => i.Parts, 1), "Invoice.Positive is computed from Parts");
        await RefusedAsync<Invoice>(p => p.Set(i => i.Buyer, "b"), "setter of Invoice.Customer uses Buyer");
        await RefusedAsync<Invoice>(p => p.Set(i => i.Secret, "s"), "Secret");
        await RefusedAsync<Checked>(p => p.Increment(c => c.Stock, -1), "constructor of Checked does more with Stock");
        await RefusedAsync<Labeled>(p => p.Increment(l => l.Count, 1), "Labeled.Label is computed from Count");
        await RefusedAsync<Totaled>(p => p.Increment(t => t.Count, 1), "Totaled.Total is computed from Count");
        await RefusedAsync<Notified>(p => p.Increment(n => n.Count, 1), "IJsonOnSerializing");

        // The other members of such types have no such code.
        Assert.Equal("""{"net":1,"copies":1}""", await PatchAsync<Invoice>("""{"net":1}""", p => p.Increment(i => i.Copies, 1)));
        Assert.Equal("""{"stock":1,"name":"b"}""", await PatchAsync<Checked>("""{"stock":1,"name":"a"}""", p => p.Set(c => c.Name, "b")));
    }

    [Fact]
    public async Task A_GUID_key_matches_in_either_case()
    {
        const string Stored = """{"counts":{"AAAAAAAA-0000-0000-0000-000000000000":5}}""";
        Guid key = new("aaaaaaaa-0000-0000-0000-000000000000");

        Assert.Equal(Stored.Replace('5', '6'), await PatchAsync<Votes>(Stored, p => p.Increment(v => v.Counts[key], 1)));
        Assert.Equal("""{"counts":{}}""", await PatchAsync<Votes>(Stored, p => p.Remove(v => v.Counts[key])));
    }

    [Fact]
    public async Task A_collection_that_differs_from_its_JSON_is_refused()
    {
        await RefusedAsync<Mixed>(p => p.Append(m => m.Unique, 1), "not a list");
        await RefusedAsync<Mixed>(p => p.Append(m => m.Stack, 1), "not a list");
        await RefusedAsync<Mixed>(p => p.Append(m => m.Bytes, (byte)1), "not stored as a list");
        await RefusedAsync<Mixed>(p => p.Increment(m => m.Caseless["a"], 1), "have a comparer");
        await RefusedAsync<Mixed>(p => p.Append(m => m.Seeded, 1), "filled from an initial value");
        await RefusedAsync<Mixed>(p => p.Set(m => m.Filled, new List<int>()), "only its parts can change");
        await RefusedAsync<Mixed>(p => p.Set(m => m.Frozen[m.Frozen.Length - 1], 1), "constant index");
        Assert.Equal(
            """{"filled":[1],"frozen":[2,3]}""",
            await PatchAsync<Mixed>("{}", p => p.Append(m => m.Filled, 1).AppendRange(m => m.Frozen, [2, 3])));
        Assert.Equal("""[{"sku":"a","quantity":2},null]""", await PatchAsync<List<BasketLine?>>(
            """[{"sku":"a"}]""", p => p.Increment(lines => lines[0]!.Quantity, 1).Append(lines => lines, null)));
    }

    [Fact]
    public async Task A_member_with_a_converter_can_be_set_but_not_computed()
    {
        Assert.Equal("""{"hex":"FF","quoted":"5"}""", await PatchAsync<Mixed>("{}", p => p.Set(m => m.Hex, 255).Set(m => m.Quoted, 5)));
        await RefusedAsync<Mixed>(p => p.Increment(m => m.Hex, 1), "custom JSON converter");
        await RefusedAsync<Mixed>(p => p.Increment(m => m.Quoted, 1), "stored as such");
        await RefusedAsync<Basket>(p => p.Set(b => b.State, b => b.State + 1), "stored as such");
        await RefusedAsync<Basket>(p => p.Set(b => b.PaidAt, b => b.PaidAt + TimeSpan.FromDays(1)), "computes only");
    }

    [Fact]
    public async Task A_change_that_CSharp_would_not_compile_or_could_fail_unnoticed_is_refused()
    {
        await RefusedAsync<Basket>(p => p.Set(b => b, new Basket()), "whole value");
        await RefusedAsync<Basket>(p => p.Set(b => b.Level, 256), "cannot hold");
        await RefusedAsync<Basket>(p => p.Set(b => b.Views, 2.5), "cannot hold");
        await RefusedAsync<Basket>(p => p.Set(b => b.Views, (int?)null), "cannot hold");
        await RefusedAsync<Basket>(p => p.Increment(b => b.Views, 0.5m), "cannot add");
        await RefusedAsync<Basket>(p => p.Set(b => b.Views, b => b.Total), "Cast it");
        await RefusedAsync<Basket>(p => p.Set(b => b.IsGift, b => b.Points!.Value > 0), "would not notice");
        await RefusedAsync<Basket>(p => p.Set(b => b.Views, b => b.Title!.GetHashCode()), "do not have this operation");
        await RefusedAsync<Basket>(p => p.Remove(b => b.Lines[0].Sku), "parameter without a default");
        await RefusedAsync<Mixed>(p => p.Remove(m => m.Id), "not constant");
        await RefusedAsync<Mixed>(p => p.Increment(m => ((Dog)m.Pet!).Tricks, 1), "does not check casts");
        await RefusedAsync<Basket>(p => Array.ForEach(new int[257], _ => p.Increment(b => b.Views, 1)), "at most 256 changes");
        await Assert.ThrowsAsync<ArgumentException>(() => PatchAsync<Basket>("{}", static _ => { }));
        Assert.Equal(
            """{"pet":{"$type":"dog","age":2,"tricks":5}}""",
            await PatchAsync<Mixed>("""{"pet":{"$type":"dog","age":1,"tricks":5}}""", p => p.Increment(m => m.Pet!.Age, 1)));
    }

    [Fact]
    public async Task A_value_that_would_not_be_read_back_is_refused()
    {
        await Assert.ThrowsAsync<GridSerializationException>(() => PatchAsync<Mixed>("{}", p => p.Set(m => m.Anything, 5)));
        await Assert.ThrowsAsync<GridSerializationException>(() => PatchAsync<Basket>("{}", p => p.Set(b => b.Note, "\uD800")));
        await RefusedAsync<Basket>(p => p.Set(b => b.Counts["\uD800"], 1), "surrogate");
        await FailsAsync<Basket>("""{"note":"\uD83D\uDE00"}""", p => p.Set(b => b.Note, b => b.Note!.Substring(1)), "surrogate");
        await FailsAsync<Basket>("""{"weight":1e308}""", p => p.Increment(b => b.Weight, 1e308), "does not fit in Double");
    }

    [Fact]
    public async Task A_stored_value_that_its_type_cannot_read_fails_and_stays_unchanged()
    {
        await FailsAsync<Basket>("""{"views":1.5}""", p => p.Increment(b => b.Views, 1), "does not fit in Int32");
        await FailsAsync<Basket>("""{"views":3000000000}""", p => p.Set(b => b.Views, b => b.Views + 1), "its type cannot hold");
        await FailsAsync<Basket>("""{"points":"many"}""", p => p.Increment(b => b.Points, 1), "its type cannot hold");
        await FailsAsync<Basket>("""{"note":5}""", p => p.Set(b => b.Note, b => b.Note + "x"), "its type cannot hold");
        await FailsAsync<Basket>("""{"views":1,"Views":2}""", p => p.Increment(b => b.Views, 1), "more than once");
        await FailsAsync<Basket>("""{"tags":{}}""", p => p.Append(b => b.Tags, "a"), "'tags' is not a JSON array");
        await FailsAsync<Basket>("""{"views":1""", p => p.Set(b => b.Views, 2), "not JSON");
        await FailsAsync<Basket>("null", p => p.Set(b => b.Views, 2), "the value is null");
        await FailsAsync<Required>("{}", p => p.Increment(r => r.Count, 1), "required member 'name'");

        // The member may have been renamed, unless all stored members are known.
        await FailsAsync<Counter>("""{"name":"a","visits":41}""", p => p.Increment(c => c.Hits, 1), "[JsonPropertyName]");
        Assert.Equal("""{"name":"a","hits":1}""", await PatchAsync<Counter>("""{"name":"a"}""", p => p.Increment(c => c.Hits, 1)));

        await _grid.GetKeyspace(Name).GetHash<string, int>("2").SetAsync("views", 1);
        await Assert.ThrowsAsync<GridWrongTypeException>(
            async () => await _grid.GetKeyspace<int, Basket>(Name).PatchAsync(2, p => p.Increment(b => b.Views, 1)));
    }

    [Fact]
    public async Task A_keyspace_must_be_known_to_hold_JSON()
    {
        await RefusedAsync<Dictionary<string, int>>(p => p.Increment(counts => counts["a"], 1), "binary form");
        await RefusedAsync<string>(p => p.Set(text => text.Length, 1), "has no members");
        IKeyspace<int, Counter> plain = _grid.GetKeyspace<int, Counter>(Name, new() { Serializer = new OwnSerializer(compresses: false) });
        IKeyspace<int, Counter> packed = _grid.GetKeyspace<int, Counter>(Name, new() { Serializer = new OwnSerializer(compresses: true) });
        await plain.SetAsync(1, new Counter("a", 1));
        await packed.SetAsync(2, new Counter("a", 1));

        Exception refusal =
            await Assert.ThrowsAsync<NotSupportedException>(async () => await plain.PatchAsync(1, p => p.Set(c => c.Hits, 2)));
        Assert.Contains("WithJsonOptions", refusal.Message, StringComparison.Ordinal);
        refusal = await Assert.ThrowsAsync<GridCommandException>(async () => await packed.PatchAsync(2, Hit));
        Assert.Contains("compressed", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(new Counter("a", 2), (await plain.PatchAndGetAsync(1, Hit)).Value);
        Assert.Equal("""{"NAME":"a","HITS":2}""", (await Texts.GetAsync(1)).Value);

        static void Hit(GridPatch<Counter> patch) => patch.WithJsonOptions(OwnSerializer.Options).Increment(c => c.Hits, 1);
    }

    private async Task<string> PatchAsync<T>(string json, Action<GridPatch<T>> patch)
    {
        await Texts.SetAsync(1, json);
        await _grid.GetKeyspace<int, T>(Name).PatchAsync(1, patch);
        return (await Texts.GetAsync(1)).Value!;
    }

    private async Task RefusedAsync<T>(Action<GridPatch<T>> patch, string reason)
    {
        NotSupportedException refusal = await Assert.ThrowsAsync<NotSupportedException>(() => PatchAsync("{}", patch));
        Assert.True(refusal.Message.Contains(reason, StringComparison.Ordinal), refusal.Message);
        Assert.DoesNotContain("AsAsyncEnumerable", refusal.Message, StringComparison.Ordinal);
    }

    private async Task FailsAsync<T>(string json, Action<GridPatch<T>> patch, string reason)
    {
        GridCommandException failure = await Assert.ThrowsAsync<GridCommandException>(() => PatchAsync(json, patch));
        Assert.True(failure.Code == "PATCH" && failure.Message.Contains(reason, StringComparison.Ordinal), failure.Message);
        Assert.Equal(json, (await Texts.GetAsync(1)).Value);
    }

    internal sealed record Counter(string Name, int Hits);

    internal record Named(string Name);

    internal sealed record Checked(string Name, int Stock) : Named(Name)
    {
        public int Stock { get; init; } = Stock >= 0 ? Stock : throw new ArgumentOutOfRangeException(nameof(Stock));
    }

    internal sealed class Required
    {
        public required string Name { get; init; }

        public int Count { get; set; }
    }

    internal sealed record Votes(Dictionary<Guid, int> Counts);

    internal sealed record Labeled(int Count)
    {
        public string Label => $"{this}";

        public override string ToString() => $"{Count} items";
    }

    internal sealed record Totaled(int Count)
    {
        public int Total => new Calculator(this).Calculate();
    }

    internal sealed class Calculator(Totaled source)
    {
        public int Calculate() => 2 * source.Count;
    }

    internal sealed class Notified : IJsonOnSerializing
    {
        public int Count { get; set; }

        public void OnSerializing() => Count = Math.Min(Count, 10);
    }

    internal sealed class Invoice
    {
        public string Trimmed { get; set => field = value.Trim(); } = "";

        public decimal Net { get; set; }

        public decimal Tax { get; set; }

        public int Copies { get; set; }

        public List<int> Parts { get; set; } = [];

        public string? Buyer { get; set; }

        /// <summary>The earlier name of <see cref="Buyer"/>.</summary>
        public string? Customer { get => null; set => Buyer ??= value; }

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        public string? Secret { get; set; }

        public decimal Gross => Net + TaxAmount();

        public IEnumerable<int> Positive
        {
            get
            {
                foreach (int part in Parts.Where(static part => part > 0))
                    yield return part;
            }
        }

        [JsonIgnore]
        public int Sheets => 2 * Copies;

        private decimal TaxAmount() => Tax / 100;
    }

    [JsonDerivedType(typeof(Dog), "dog")]
    internal abstract record Pet(int Age);

    internal sealed record Dog(int Age, int Tricks) : Pet(Age);

    internal sealed class Mixed
    {
        public Guid Id { get; set; } = Guid.NewGuid();

        public HashSet<int> Unique { get; set; } = [];

        public Stack<int> Stack { get; set; } = [];

        public byte[] Bytes { get; set; } = [];

        public Dictionary<string, int> Caseless { get; set; } = new(StringComparer.OrdinalIgnoreCase);

        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<int> Seeded { get; } = [1];

        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<int> Filled { get; } = [];

        public ImmutableArray<int> Frozen { get; set; } = [];

        [JsonConverter(typeof(HexConverter))]
        public int Hex { get; set; }

        [JsonNumberHandling(JsonNumberHandling.WriteAsString | JsonNumberHandling.AllowReadingFromString)]
        public int Quoted { get; set; }

        public object? Anything { get; set; }

        public Pet? Pet { get; set; }
    }

    internal sealed class HexConverter : JsonConverter<int>
    {
        public override int Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            int.Parse(reader.GetString()!, NumberStyles.HexNumber);

        public override void Write(Utf8JsonWriter writer, int value, JsonSerializerOptions options) =>
            writer.WriteStringValue($"{value:X}");
    }

    private sealed class OwnSerializer(bool compresses) : IGridSerializer
    {
        public static JsonSerializerOptions Options { get; } = new() { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseUpper };

        public void Serialize<T>(T value, IBufferWriter<byte> destination)
        {
            using MemoryStream bytes = new();
            using (Stream target = compresses ? new GZipStream(bytes, CompressionLevel.Fastest) : bytes)
                JsonSerializer.Serialize(target, value, Options);
            destination.Write(bytes.ToArray());
        }

        public T Deserialize<T>(ReadOnlySpan<byte> source) => JsonSerializer.Deserialize<T>(source, Options)!;
    }
}
