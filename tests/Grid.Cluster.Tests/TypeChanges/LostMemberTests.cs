using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>Tests the reports and refusals of the members that Grid cannot keep.</summary>
public sealed class LostMemberTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_loss_in_the_Orleans_format_is_logged_once_and_counted_or_refused(bool isStrict)
    {
        await using ObservedGrid host = new(isStrict);

        // The second note is stored as a reference to the name.
        foreach (string note in (string[])["gift", "tea"])
        {
            await host.As<List<NextBinary>>().SetAsync("a", [new("milk", null), new("tea", note)]);
            Exception? refusal = await Record.ExceptionAsync(async () => await host.As<List<Binary>>().UpdateAsync("a", old => old.Value!));
            Assert.Equal(isStrict, refusal is GridSerializationException);
            Assert.Equal(isStrict ? note : null, (await host.GetAsync<List<NextBinary>>("a"))[1].Note);
        }

        Assert.Equal(Enumerable.Repeat(isStrict ? "refused" : "dropped", 2), host.Outcomes);
        Assert.Contains("Id(1)'", Assert.Single(host.Warnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Reads_nulls_and_members_that_the_caller_adds_are_no_loss()
    {
        await using ObservedGrid host = new(isStrict: true);
        await host.As<NextBinary>().SetAsync("a", new("tea", null));
        await host.As<Binary>().UpdateAsync("a", static old => old.Value!);
        await host.As<NextBinary>().UpdateAsync("a", static old => old.Value! with { Note = "gift" });
        await host.Grid.RunTransactionAsync(async tx => await tx.GetAsync(host.As<Binary>(), "a"));
        await host.As<NextBinary>().UpdateAsync("a", static old => old.Value! with { Note = null });
        Assert.Empty(host.Outcomes);
    }

    [Fact]
    public async Task A_custom_serializer_a_converter_a_new_codec_and_an_untraceable_element_are_refused()
    {
        await using ObservedGrid host = new(isStrict: true);
        IKeyspace<string, Payout> custom = host.Grid.GetKeyspace<string, Payout>("values", new() { Serializer = new OwnSerializer() });
        await RefusedAsync("""{"Amount":1,"x":1}""", custom, static old => old);
        await RefusedAsync("""{"name":"tea","x":1}""", host.As<Binary>(), static old => old);
        await RefusedAsync("""[{"amount":1,"x":1}]""", host.As<Payout[]>(), static _ => [new Payout(2)]);
        await RefusedAsync("""[{"amount":1,"x":1}]""", host.As<Converted[]>(), static old => old);
        await RefusedAsync("""{"payout":{"amount":1,"x":1}}""", host.As<ConvertedMember>(), static old => old);

        async Task RefusedAsync<T>(string json, IKeyspace<string, T> keyspace, Func<T, T> update)
        {
            await host.As<string>().SetAsync("a", json);
            GridSerializationException refusal = await Assert.ThrowsAsync<GridSerializationException>(
                async () => await keyspace.UpdateAsync("a", old => update(old.Value!)));
            Assert.Contains("'x'", refusal.Message, StringComparison.Ordinal);
            Assert.Equal(json, await host.GetAsync<string>("a"));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_dropped_argument_of_a_procedure_is_reported_or_refused(bool isStrict)
    {
        await using ObservedGrid host = new(isStrict, new InlineProcedure<Payout>(new("pay", _ => ["a"]), (_, one) => new(one.Amount)));
        IKeyspace keys = host.As<string>().Bytes;
        Assert.Equal(5, await keys.CallAsync<NextPayout, int>("pay", "a", new(5)));
        Assert.Empty(host.Outcomes);
        Exception? refusal = await Record.ExceptionAsync(async () => await keys.CallAsync<NextPayout, int>("pay", "a", new(5, "JPY")));
        Assert.Equal(isStrict, refusal is GridProcedureException);
        Assert.Contains("'currency'", Assert.Single(host.Warnings), StringComparison.Ordinal);
        refusal = await Assert.ThrowsAsync<GridProcedureException>(
            async () => await keys.CallAsync<RenamedPayout, int>("pay", "a", new(5)));
        Assert.Contains("the unknown member 'total' and lacks 'amount'", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public Task A_job_with_an_unknown_member_runs_and_is_reported() => CheckJobAsync(new NextPayout(5, "JPY"), isStrict: false, runs: true);

    [Fact]
    public Task In_strict_mode_it_waits_for_another_worker() => CheckJobAsync(new NextPayout(5, "JPY"), isStrict: true, runs: false);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_job_with_a_renamed_argument_waits_in_either_mode(bool isStrict)
    {
        await using ObservedGrid host = new(isStrict, StateStore.AddTo);
        Trip<Payout> job = new Places(host).Of<RenamedPayout, Payout>(new(5), hasCodec: false)
            .Single(static trip => trip.Place == Places.Job);
        await job.Write();
        await Assert.ThrowsAsync<KeyNotFoundException>(job.Read);
    }

    private static async Task CheckJobAsync<T>(T value, bool isStrict, bool runs)
    {
        await using ObservedGrid host = new(isStrict);
        await host.Grid.GetWorkQueue<T>("payouts").EnqueueAsync(value);
        Job<Payout>? first = await WorkAsync<Payout>(() => host.Outcomes.Contains("refused"));
        Assert.Equal(runs, first is not null);
        Assert.Contains("doesn't know 'currency'", Assert.Single(host.Warnings), StringComparison.Ordinal);
        if (runs)
            return;
        Job<T> second = (await WorkAsync<T>(static () => false))!;
        Assert.Equal((value, 1), (second.Value, second.Attempt));

        async Task<Job<TJob>?> WorkAsync<TJob>(Func<bool> isRefused)
        {
            Job<TJob>? received = null;
            using CancellationTokenSource stop = new();
            Task worker = host.Grid.GetWorkQueue<TJob>("payouts")
                .RunWorkerAsync((job, _) => Task.FromResult(received = job), stoppingToken: stop.Token);
            await Until.TrueAsync("the job was delivered", () => received is not null || isRefused());
            await stop.CancelAsync();
            await worker;
            return received;
        }
    }

    [GenerateSerializer, Alias("lost-binary")]
    internal sealed record Binary(string Name);

    [GenerateSerializer, Alias("lost-next-binary")]
    internal sealed record NextBinary(string Name, string? Note);

    private sealed record Payout(int Amount);

    private sealed record NextPayout(int Amount, string? Currency = null);

    private sealed record RenamedPayout(int Total);

    [JsonConverter(typeof(AmountConverter<Converted>))]
    private sealed record Converted;

    private sealed record ConvertedMember([property: JsonConverter(typeof(AmountConverter<object>))] object Payout);

    private sealed class AmountConverter<T> : JsonConverter<T>
        where T : new()
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
        {
            reader.Skip();
            return new();
        }

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) =>
            writer.WriteRawValue("""{"amount":1}""");
    }

    private sealed class OwnSerializer : IGridSerializer
    {
        public void Serialize<T>(T value, IBufferWriter<byte> destination) => destination.Write(JsonSerializer.SerializeToUtf8Bytes(value));

        public T Deserialize<T>(ReadOnlySpan<byte> source) => JsonSerializer.Deserialize<T>(source)!;
    }
}
