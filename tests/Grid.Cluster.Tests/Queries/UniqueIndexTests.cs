using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Collections;
using Xunit;

namespace Grid.Cluster.Tests.Queries;

internal sealed record Member(string? Email, string Name = "", int Team = 0);

/// <summary>Tests every way of writing to a keyspace that has a unique index.</summary>
public sealed class UniqueIndexTests : InProcessTest
{
    private IKeyspace<int, Member> Members => Grid.GetKeyspace<int, Member>("members");

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_kind_of_write_is_rejected_for_a_value_that_is_taken(bool isSingleShard)
    {
        await Grid.ConfigureKeyspaceAsync("members", new KeyspaceSettings { SingleShard = isSingleShard });
        Grid.AddProcedure(new Register());
        await Members.CreateUniqueIndexAsync(m => m.Email);
        Member taken = new("ada@example.com");
        await Members.SetAsync(0, taken);
        for (int key = 1; key < 9; key++)
        {
            await RejectedAsync(async () => await Members.SetAsync(key, taken, SetOptions.IfAbsent));
            await RejectedAsync(async () => await Members.GetOrAddAsync(key, taken));
            await RejectedAsync(async () => await Members.Bytes.GetHash<string, string>($"{key}").SetAsync("email", taken.Email!));
            Member own = new($"{key}@example.com");
            ulong version = (await Members.SetAsync(key, own)).Version;
            await RejectedAsync(async () => await Members.SetAsync(key, taken));
            await RejectedAsync(async () => await Members.SetAsync(key, taken, SetOptions.IfVersion(version)));
            await RejectedAsync(async () => await Members.UpdateAsync(key, _ => taken));
            await RejectedAsync(async () => await Keys.CallAsync<int, int>("register", "any", key));
            await RejectedAsync(async () => await ExecuteAsync(batch => batch.Set(Members, key, taken)));
            await RejectedAsync(async () => await Grid.RunTransactionAsync(tx =>
            {
                tx.Set(Grid.GetKeyspace<int, int>("log"), key, 1);
                tx.Set(Members, key, taken);
                return Task.CompletedTask;
            }));
            GridManyException many = await Assert.ThrowsAsync<GridManyException>(
                async () => await Members.SetManyAsync([new(100 + key, new Member(null)), new(key, taken)]));
            Assert.Equal((1, typeof(GridDuplicateException)), (Assert.Single(many.Failures).Index, many.Failures[0].Error.GetType()));
            Assert.Equal(new GridEntry<Member>(true, own, version, null), await Members.GetEntryAsync(key));
        }

        Assert.Equal(0, (await Grid.GetKeyspace("log").GetStatisticsAsync()).Entries);
        Assert.Equal(17, (await Members.GetStatisticsAsync()).Entries);
    }

    [Fact]
    public async Task A_set_has_the_same_results_with_and_without_the_index()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email);
        List<object>[] results = [[], []];
        foreach ((int run, string name) in ((string[])["members", "plain"]).Index())
        {
            await Grid.ConfigureKeyspaceAsync(name, new KeyspaceSettings { TimeToLive = 5 * Hour });
            IKeyspace<int, Member> keyspace = Grid.GetKeyspace<int, Member>(name);
            Random random = new(1);
            for (int step = 0; step < 300; step++)
            {
                int key = random.Next(4);
                ulong version = (await keyspace.GetEntryAsync(key)).Version;
                SetOptions[] conditions = [default, SetOptions.IfAbsent, SetOptions.IfPresent, SetOptions.IfVersion(version + 1)];
                SetOptions set = version != 0 && random.Next(5) == 0 ? SetOptions.IfVersion(version) : conditions[random.Next(4)];
                set = random.Next(5) switch
                {
                    0 => set with { TimeToLive = Hour },
                    1 => set with { KeepTimeToLive = true },
                    2 => set with { ExpiresAt = Time.GetUtcNow() + (random.Next(-1, 3) * Hour) },
                    _ => set,
                };
                Member value = new($"{key}-{random.Next(2)}", $"{step}");
                SetResult result = await keyspace.SetAsync(key, value, set);
                GridEntry<Member> entry = await keyspace.GetEntryAsync(key);
                results[run].Add((result.Applied, entry.Value, entry.ExpiresAt, entry.Found && entry.Version == result.Version));
                if (random.Next(4) == 0)
                    results[run].Add((await keyspace.GetOrAddAsync(key, value with { Team = 1 })) with { Version = 0 });
                if (random.Next(4) == 0)
                    await keyspace.DeleteAsync(key);
            }
        }

        Assert.Equal(results[1], results[0]);
    }

    [Fact]
    public async Task A_change_a_delete_an_expiry_an_eviction_and_a_clear_free_the_value()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email);
        Member ada = new("ada");
        await Members.SetAsync(1, ada);
        await Members.SetAsync(1, new Member("lovelace"));
        await Members.SetAsync(2, ada);
        await Members.DeleteAsync(2);
        await Members.SetAsync(3, ada, Hour);
        await RejectedAsync(async () => await Members.SetAsync(4, ada));
        Time.Advance(Hour);
        await Members.SetAsync(4, ada);
        await Members.ClearAsync();
        await Members.SetAsync(5, ada);
        await Grid.ConfigureKeyspaceAsync(
            "members", new KeyspaceSettings { EntriesMax = 1, Eviction = KeyspaceEviction.LeastRecentlyUsed });
        await Members.SetAsync(6, new Member("bob"));
        await Members.SetAsync(7, ada);
        Assert.Equal([7], await Members.Query().Where(m => m.Email == "ada").WithKeys().Select(entry => entry.Key).ToListAsync());
    }

    [Fact]
    public async Task An_atomic_call_is_judged_by_its_outcome()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email);
        await Members.SetAsync(0, new Member("0"));
        for (int key = 1; key < 9; key++)
        {
            string first = (await Members.GetAsync(0)).Value!.Email!;
            await Members.SetAsync(key, new Member($"{key}"));
            await ExecuteAsync(batch =>
            {
                batch.Set(Members, 0, new Member($"{key}"));
                batch.Set(Members, key, new Member(first));
            });
            await RejectedAsync(() => ExecuteAsync(batch =>
            {
                batch.Set(Members, 0, new Member("new"));
                batch.Set(Members, key, new Member("new"));
            }));
        }

        Assert.Equal(9, await Members.Query().Select(m => m.Email).Distinct().CountAsync());
    }

    [Fact]
    public async Task Of_many_concurrent_writers_one_gets_each_value()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email);
        Exception?[] outcomes = await Task.WhenAll(Enumerable.Range(0, 200)
            .Select(key => Task.Run(
                async () => await Record.ExceptionAsync(async () => await Members.SetAsync(key, new Member($"{key % 10}"))))));
        Assert.Equal((10, 190), (outcomes.Count(static error => error is null), outcomes.OfType<GridDuplicateException>().Count()));
    }

    [Fact]
    public async Task Several_members_computed_values_and_several_indexes_are_checked_and_null_is_exempt()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email!.ToUpperInvariant());
        await Members.CreateUniqueIndexAsync(m => new { m.Team, m.Name });
        await Members.SetManyAsync([new(1, new("ada", "a", 1)), new(2, new(null, "a", 2)), new(3, new(null, "b", 1))]);
        await RejectedAsync(async () => await Members.SetAsync(4, new Member("ADA", "c")), "upper(email)");
        await RejectedAsync(async () => await Members.SetAsync(4, new Member("bob", "b", 1)), "team,name");
        await Assert.ThrowsAsync<NotSupportedException>(
            async () => await Grid.GetKeyspace<int, Order>("orders").CreateUniqueIndexAsync(o => o.Tags));
    }

    [Fact]
    public async Task A_write_that_the_index_cannot_check_is_refused()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email);
        GridHash<string, string> hash = Members.Bytes.GetHash<string, string>("hash");
        await hash.SetAsync("email", "ada");
        await RejectedAsync(async () => await Members.SetAsync(1, new Member("ada")));
        Func<Task>[] writes =
        [
            async () => await Members.Bytes.SetAsync("1"u8, [0x20, 0x40, 0x03, 0xE0]),
            async () => await Members.SetAsync(1, new Member(new string('x', 5000))),
            async () => await hash.SetAsync("name", "brief", Hour),
        ];
        foreach (Func<Task> write in writes)
            Assert.Contains("unique index", (await Assert.ThrowsAsync<GridCommandException>(write)).Message, StringComparison.Ordinal);
        await Members.Bytes.GetList<int>("list").PushAsync(1);
        Assert.Equal(1, await Members.Bytes.IncrementAsync("counter"u8));
    }

    [Fact]
    public async Task Existing_duplicates_are_reported_and_leave_a_plain_index()
    {
        await Members.SetManyAsync([.. Enumerable.Range(0, 6000).Select(static key => KeyValuePair.Create(key, new Member($"{key}")))]);
        await Members.SetManyAsync([new(-1, new("17")), new(-2, new("999")), new(-3, new("999")), new(-4, new(null)), new(-5, new(null))]);
        await Members.SetAsync(-6, new Member("1"), Hour);
        Time.Advance(Hour);

        GridDuplicateException found = await RejectedAsync(async () => await Members.CreateUniqueIndexAsync(m => m.Email));
        Assert.Equal(
            ["-1 17", "-2 -3 999"], found.Duplicates.Select(keys => string.Join(' ', keys.Select(key => Encoding.UTF8.GetString(key)))));
        Assert.Contains("'-1', '17'; '-2', '-3', '999'", found.Message, StringComparison.Ordinal);
        Assert.Equal((true, false), (await Members.GetIndexesAsync()).Select(static index => (index.IsReady, index.IsUnique)).Single());

        await Members.DeleteManyAsync([-1, -2, -3]);
        await Members.Bytes.SetAsync("binary"u8, [0x20, 0x40, 0x03, 0xE0]);
        GridException unreadable = await Assert.ThrowsAsync<GridException>(async () => await Members.CreateUniqueIndexAsync(m => m.Email));
        Assert.Contains("'binary'", unreadable.Message, StringComparison.Ordinal);
        await Members.Bytes.DeleteAsync("binary"u8);
        Assert.True(await Members.CreateUniqueIndexAsync(m => m.Email) is { IsReady: true, IsUnique: true });
        await RejectedAsync(async () => await Members.SetAsync(-1, new Member("17")));
    }

    [Fact]
    public async Task Only_dropping_the_index_removes_the_constraint()
    {
        await Members.CreateUniqueIndexAsync(m => m.Email);
        await Members.SetAsync(1, new Member("ada"));
        Assert.True((await Members.CreateIndexAsync(m => m.Email)).IsUnique);
        await Assert.ThrowsAsync<GridException>(
            async () => await Grid.GetKeyspace<int, Numbered>("members").CreateIndexAsync(m => m.Email));
        await Grid.ConfigureKeyspaceAsync("members", new KeyspaceSettings { EntriesMax = 100 });
        await RejectedAsync(async () => await Members.SetAsync(2, new Member("ada")));
        await Members.DropIndexAsync("email");
        await Members.SetAsync(2, new Member("ada"));
    }

    private static async Task<GridDuplicateException> RejectedAsync(Func<Task> write, string index = "email")
    {
        GridDuplicateException duplicate = await Assert.ThrowsAsync<GridDuplicateException>(write);
        Assert.Equal(index, duplicate.Index);
        return duplicate;
    }

    private static async Task ExecuteAsync(Action<GridBatch> fill)
    {
        GridBatch batch = new();
        fill(batch);
        await batch.ExecuteAsync();
    }

    private sealed record Numbered(int Email);

    private sealed class Register() : GridProcedure<int, int>("register")
    {
        protected override async ValueTask<int> RunAsync(ProcedureContext context, int argument)
        {
            await context.WithKeyspace("members").SetAsync($"{argument}", new Member("ada@example.com"));
            return 0;
        }
    }
}
