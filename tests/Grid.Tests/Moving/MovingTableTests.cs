using System.Net;
using Grid.Silo.Metadata.Migration;
using Xunit;

namespace Grid.Tests.Moving;

/// <summary>
/// Checks that all silos see a single membership table while it moves to another store, even if movers crash at any point.
/// </summary>
public sealed class MovingTableTests
{
    [Fact]
    public void No_write_is_lost_and_no_silo_is_left_behind_wherever_movers_end()
    {
        for (int seed = 0; seed < 500; seed++)
        {
            Turns turns = new(seed);
            MemoryTable present = new(turns) { Version = turns.Next(12) }, next = new(turns) { Version = turns.Next(20) };
            MovingTable Silo() => new(present, new NextRecords("Redis", "Embedded", next, null!));
            List<string>[] rows = [[], []];
            turns.FailsOneOf = 8;
            turns.Run(
                () => LiveAsync(Silo(), 1, rows[0], turns),
                () => LiveAsync(Silo(), 2, rows[1], turns),
                () => MoveAsync(Silo(), attempts: 3),
                () => MoveAsync(Silo(), attempts: 3));
            turns.FailsOneOf = 0;
            MembershipTableData? last = null;
            turns.Run(async () =>
            {
                MovingTable mover = Silo();
                await mover.PrepareAsync(default);
                await mover.MoveAsync(default);
                await mover.FinishAsync(default);
                MovingTable alone = new(next, null);
                await alone.InitializeMembershipTableAsync(true, default);
                last = await alone.ReadAllAsync(default);
                await Assert.ThrowsAsync<OrleansConfigurationException>(() => new MovingTable(present, null).InitializeMembershipTableAsync(true, CancellationToken.None));
            });
            for (int number = 1; number <= 2; number++)
            {
                string row = Votes(last!.TryGet(Address(number))!.Item1);
                Assert.True(rows[number - 1].Contains(row), $"Seed {seed}: the row of silo {number} has votes '{row}', and the silo knows of {string.Join(" or ", rows[number - 1])}.");
            }

            Assert.Equal(2, last!.Members.Count);
        }
    }

    [Fact]
    public void Silos_start_only_on_the_old_store_before_a_migration_and_only_on_the_new_one_after_it()
    {
        Turns turns = new(1);
        MemoryTable redis = new(turns), postgres = new(turns);
        turns.Run(async () =>
        {
            MovingTable silo = new(redis, new NextRecords("Redis", "PostgreSql", postgres, null!));
            await LiveAsync(silo, 1, [], turns);
            string id = await silo.PrepareAsync(default);
            Assert.Equal(id, await new MovingTable(redis, new NextRecords("Redis", "PostgreSql", postgres, null!)).PrepareAsync(default));
            Assert.Contains("still in Redis", (await RefusedAsync(postgres)).Message, StringComparison.Ordinal);
            await silo.MoveAsync(default);
            Assert.Contains("still in Redis", (await RefusedAsync(postgres)).Message, StringComparison.Ordinal);
            Assert.Contains("Set Clustering:Provider to PostgreSql", (await RefusedAsync(redis)).Message, StringComparison.Ordinal);
            Assert.True(await silo.FinishAsync(default));
            Assert.False(await silo.FinishAsync(default));
            Assert.Equal("", await silo.PrepareAsync(default));
            await new MovingTable(postgres, null).InitializeMembershipTableAsync(true, default);

            // Move back while a silo still has the settings of the first move.
            MovingTable back = new(postgres, new NextRecords("PostgreSql", "Redis", redis, null!));
            Assert.NotEmpty(await back.PrepareAsync(default));
            await back.MoveAsync(default);
            await Assert.ThrowsAsync<OrleansConfigurationException>(() => new MovingTable(redis, new NextRecords("Redis", "PostgreSql", postgres, null!)).InitializeMembershipTableAsync(true, CancellationToken.None));
            await back.FinishAsync(default);
            MovingTable alone = new(redis, null);
            await alone.InitializeMembershipTableAsync(true, default);
            Assert.Single((await alone.ReadAllAsync(default)).Members);
        });
    }

    [Fact]
    public void A_store_with_silos_of_its_own_is_no_next_one()
    {
        Turns turns = new(1);
        MemoryTable present = new(turns), next = new(turns);
        turns.Run(async () =>
        {
            await LiveAsync(new MovingTable(present, null), 1, [], turns);
            await LiveAsync(new MovingTable(next, null), 2, [], turns);
            MovingTable silo = new(present, new NextRecords("Redis", "Embedded", next, null!));
            Assert.Contains("already has a cluster with this name", (await Assert.ThrowsAsync<OrleansConfigurationException>(() => silo.PrepareAsync(CancellationToken.None))).Message, StringComparison.Ordinal);
        });
    }

    private static Task<OrleansConfigurationException> RefusedAsync(MemoryTable alone) =>
        Assert.ThrowsAsync<OrleansConfigurationException>(() => new MovingTable(alone, null).InitializeMembershipTableAsync(true, default));

    private static SiloAddress Address(int number) => SiloAddress.New(IPAddress.Loopback, number, 1);

    private static string Votes(MembershipEntry row) => string.Join(',', (row.SuspectTimes ?? []).Select(static vote => vote.Item1.Generation));

    /// <summary>Simulates a silo that joins and then changes its row repeatedly.</summary>
    /// <param name="table">The silo's view of the table.</param>
    /// <param name="number">The silo's number.</param>
    /// <param name="rows">The row's possible final values: the last acknowledged write and any later writes with unknown outcome.</param>
    /// <param name="turns">The scheduler.</param>
    private static async Task LiveAsync(MovingTable table, int number, List<string> rows, Turns turns)
    {
        SiloAddress silo = Address(number);
        int seen = 0;
        for (int change = 0; change < 10;)
        {
            // Pause, because a table that changes constantly cannot be copied.
            await turns.PauseAsync(turns.Next(150));
            try
            {
                MembershipTableData read = await table.ReadAllAsync(default);
                Assert.True(read.Version.Version >= seen, "Silos pass over a table that is older than the one that they know.");
                seen = read.Version.Version;
                if (read.TryGet(silo) is not var (row, tag))
                {
                    Assert.Empty(rows);
                    await table.InsertRowAsync(new MembershipEntry { SiloAddress = silo, Status = SiloStatus.Active, SuspectTimes = [], SiloName = "", HostName = "" }, read.Version.Next(), default);
                    continue;
                }

                if (rows.Count == 0)
                    rows.Add("");
                Assert.True(rows.Contains(Votes(row)), $"Silo {number} finds votes '{Votes(row)}' in its row, and wrote {string.Join(" or ", rows)}.");
                row.SuspectTimes = ++change % 2 == 0 ? [] : [Tuple.Create(SiloAddress.New(IPAddress.Loopback, 9, 1 + (change % 3)), DateTime.UnixEpoch)];
                rows.Add(Votes(row));
                if (await table.UpdateRowAsync(row, tag, read.Version.Next(), default))
                    rows.RemoveRange(0, rows.Count - 1);
                else
                    rows.RemoveAt(rows.Count - 1);
            }
            catch (TimeoutException)
            {
                // The outcome is unknown, so read the table again.
            }
        }
    }

    private static async Task MoveAsync(MovingTable table, int attempts)
    {
        for (int attempt = 0; attempt < attempts; attempt++)
        {
            try
            {
                await table.PrepareAsync(default);
                await table.MoveAsync(default);
            }
            catch (TimeoutException)
            {
                // The mover crashed. The next one resumes from the stored state.
            }
        }
    }
}
