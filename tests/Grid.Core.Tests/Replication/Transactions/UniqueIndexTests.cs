using System.Text;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Formats.Queries;
using static Grid.Formats.Transactions.TransactionMessageKind;
using static Grid.Core.Tests.Replication.Transactions.ShardGroup;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Tests a unique index under chosen and random orders of messages, losses and changes of primaries.</summary>
public sealed class UniqueIndexTests
{
    private static readonly IndexDefinition Index = new([Term.Member(QueryField.Of(FieldType.Text, "mail"))]) { Unique = new(Id: 7) };
    private static readonly Dictionary<string, IndexDefinition[]> Definitions = new() { ["ks"] = [Index] };
    private static readonly KeyspaceRouting Constrained = KeyspaceRouting.Initial.With(UniqueIndexes.From(Definitions)!);

    private readonly ShardGroup _shards = new();

    public UniqueIndexTests() => Array.Fill(_shards.Routings, Constrained);

    [Fact]
    public void Two_writers_that_have_both_found_the_value_free_do_not_both_get_it()
    {
        Ticket first = _shards.Begin(Op.Set("0a", Json("x")));
        _shards.DeliverExcept(Validate);

        // The restart makes the shard forget the first writer's place in the queue.
        _shards.Restart(1);
        Ticket second = _shards.Begin(Op.Set("1b", Json("x")));
        _shards.DeliverExcept(Validate);
        _shards.Wait(1000);

        Assert.Single([first, second], IsApplied);
        Assert.Single([first, second], IsDuplicate);
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_free_value_costs_one_request_to_each_other_shard()
    {
        Assert.Equal(OperationStatus.Ok, _shards.Do(Op.Set("0a", Json("x"))).Status);
        Assert.Equal([Validate, Validate, Validated, Validated], _shards.Sent.Select(static message => message.Kind));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void A_call_that_uses_a_key_of_another_shard_fetches_its_probes()
    {
        _shards.Do(Batch($"SET 0a {Json("x")}", "SET 1other {}"));
        Assert.Contains(_shards.Sent, static message => message is { Kind: Fetch, Shard: 2 });
    }

    [Fact]
    public void A_write_that_keeps_its_value_asks_no_other_shard()
    {
        _shards.Do(Op.Set("0a", Json("x")));
        _shards.Sent.Clear();
        Assert.Equal(OperationStatus.Ok, _shards.Do(Op.Set("0a", """{"age":1,"mail":"x"}""")).Status);
        Assert.Empty(_shards.Sent);

        // Only the shard of the key takes part in a call that has another home.
        _shards.Do(Batch("SET 1other {}", $"SET 0a {Json("x")}"));
        Assert.DoesNotContain(_shards.Sent, static message => message.Shard == 2);
        Assert.Equal(Json("x"), _shards.Get("0a"));
    }

    [Fact]
    public void A_prepared_write_keeps_its_value_through_a_change_of_its_primary()
    {
        Ticket prepared = _shards.Begin(Batch("SET 0home {}", $"SET 1a {Json("x")}"));
        _shards.DeliverExcept(Commit);
        Assert.True(IsApplied(prepared));
        _shards.InFlight.Clear();
        _shards.Restart(1);

        Ticket rival = _shards.Begin(Op.Set("2b", Json("x")));
        _shards.Wait(3000);

        Assert.True(IsDuplicate(rival));
        _shards.AssertNothingRemains();
    }

    [Fact]
    public void An_answer_of_an_earlier_term_is_fetched_again()
    {
        // The probe is stored and keeps its version, but the delete could be missing in another copy of the shard.
        _shards.Do(Op.Set("1a", Json("x")));
        _shards.Do(Op.Delete("1a"));
        Ticket writer = _shards.Begin(Batch($"SET 0b {Json("x")}", "GET 2other"));
        _shards.DeliverExcept(Validate);
        _shards.Restart(1);
        _shards.Sent.Clear();
        _shards.Deliver();

        Assert.Contains(_shards.Sent, static message => message.Kind == Conflict);
        Assert.True(IsApplied(writer));
    }

    [Fact]
    public void A_home_that_has_not_loaded_the_index_cannot_write_to_a_shard_that_has()
    {
        _shards.Do(Op.Set("2a", Json("x")));
        _shards.Routings[0] = KeyspaceRouting.Initial;
        Ticket writer = _shards.Begin(Batch("SET 0home {}", $"SET 1b {Json("x")}"));
        _shards.Wait(300);
        Assert.True(writer.IsWaiting);

        _shards.Routings[0] = Constrained;
        _shards.Wait(300);

        Assert.True(IsDuplicate(writer));
    }

    [Theory]
    [InlineData("0b")]
    [InlineData("1b")]
    public void A_write_waits_for_an_index_that_is_being_built_and_fails_if_that_takes_too_long(string key)
    {
        _shards.Routings[1] = KeyspaceRouting.Initial;
        _shards.Begin(1, [.. Enumerable.Range(0, 300).Select(static n => Op.Set($"1-{n}", Json($"{n}")))], client: 1, firstOperation: 1);
        _shards.Routings[1] = Constrained;
        _shards.TimeoutMs = 1000;
        Ticket late = _shards.Begin(Op.Set(key, Json("free")));
        _shards.Wait(1000);
        Assert.Equal(OperationStatus.Overloaded, late.Done.Only.Status);
        Assert.Contains("Shard 1 is building the unique index 'mail'", late.Done.Only.Value, StringComparison.Ordinal);

        Ticket writer = _shards.Begin(Op.Set(key, Json("299")));
        _shards.Wait(200);
        Assert.True(writer.IsWaiting);
        BuildIndexes(_shards);
        _shards.Wait(200);

        Assert.True(IsDuplicate(writer));
    }

    [Fact]
    public void A_repeated_set_gets_its_first_result_and_later_operations_of_its_client_stay_behind_it()
    {
        Op[] operations = [Op.Set("0a", Json("x")), Op.Count(), Op.Delete("0a")];
        Ticket first = _shards.Begin(0, operations, client: 1, firstOperation: 1);
        _shards.Wait(100);
        _shards.Do(Op.Set("1b", Json("x")));
        _shards.Restart(0);
        Ticket repeated = _shards.Begin(0, operations, client: 1, firstOperation: 1, repeats: true);
        _shards.Wait(100);

        Assert.Equal(1, KeyspaceCounts.Read(first.Done.Results[1].Bytes).Entries);
        Assert.Equal(
            (OperationStatus.Ok, first.Done.Results[0].Version), (repeated.Done.Results[0].Status, repeated.Done.Results[0].Version));
        Assert.Null(_shards.Get("0a"));
    }

    [Fact]
    public void The_verification_waits_for_a_write_that_was_prepared_without_a_check()
    {
        Array.Fill(_shards.Routings, KeyspaceRouting.Initial);
        _shards.Begin(Batch("SET 0home {}", $"SET 1unchecked {Json("x")}"));
        _shards.DeliverExcept(Vote);
        Array.Fill(_shards.Routings, Constrained);
        BuildIndexes(_shards);

        Ticket listing =
            _shards.Begin(new Op(OperationKind.ReadCommand, "1") { Encoded = CommandRig.Encode("GRID.UNIQUE", "mail", "7", "") });
        Assert.True(listing.IsWaiting);
        _shards.Deliver();

        Assert.Contains("1unchecked", Encoding.Latin1.GetString(listing.Done.Only.Bytes), StringComparison.Ordinal);
    }

    [Fact]
    public void No_order_of_messages_and_no_failure_creates_a_duplicate()
    {
        List<Ticket> tickets = [];
        for (int seed = 0; seed < 40; seed++)
            RunRandomly(new Random(seed), tickets);
        Assert.True(tickets.Count(IsApplied) > 200 && tickets.Count(IsDuplicate) > 200);
    }

    private static void RunRandomly(Random random, List<Ticket> tickets)
    {
        ShardGroup shards = new();
        Array.Fill(shards.Routings, Constrained);
        string[] keys = ["0a", "0b", "1a", "1b", "2a", "2b"];
        for (int round = 0; round < 10; round++)
        {
            int first = tickets.Count;
            for (int step = 0; step < 60; step++)
            {
                int choice = random.Next(100);
                if (choice < 10)
                    tickets.Add(shards.Begin(NextWrite()));
                else if (choice < 12)
                    shards.Restart(random.Next(3));
                else if (choice < 13)
                    BuildIndexes(shards);
                else if (choice < 16 && shards.InFlight.Count > 0)
                    shards.InFlight.RemoveAt(random.Next(shards.InFlight.Count));
                else if (choice < 17)
                    shards[random.Next(3)].Wait(2100);
                else if (shards.InFlight.Count > 0)
                    shards.DeliverAt(random.Next(shards.InFlight.Count));
            }

            for (int waits = 0; waits < 100 && tickets.Skip(first).Any(static ticket => ticket.IsWaiting); waits++)
                shards.Wait(200);
            Assert.DoesNotContain(tickets.Skip(first), static ticket => ticket.IsWaiting);
            Assert.Distinct(keys.Select(Read).OfType<string>());
        }

        string Key() => keys[random.Next(keys.Length)];

        string Value() => Json($"{random.Next(3)}");

        Op NextWrite() => random.Next(6) switch
        {
            0 or 1 => Op.Delete(Key()),
            2 => Batch($"DEL {Key()}", $"SET {Key()} {Value()}"),
            3 => Batch($"SET {Key()} {Value()}", $"SET {Key()} {Value()}"),
            _ => Op.Set(Key(), Value()),
        };

        string? Read(string key)
        {
            Ticket read = shards.Begin(Op.Get(key));
            for (int waits = 0; waits < 100 && read.IsWaiting; waits++)
                shards.Wait(200);
            return read.Done.Only.Value;
        }
    }

    private static string Json(string mail) => $$"""{"mail":"{{mail}}"}""";

    private static bool IsApplied(Ticket ticket) =>
        ticket.Done is { Status: BatchStatus.Ok, Results: [{ Status: OperationStatus.Ok } result] }
            && result.Value?.StartsWith('-') is not true;

    private static bool IsDuplicate(Ticket ticket) =>
        ticket.Done.Results is [{ Value: { } error }] && error.TrimStart('-').StartsWith("UNIQUE ", StringComparison.Ordinal);

    private static void BuildIndexes(ShardGroup shards)
    {
        for (int shard = 0; shard < 3; shard++)
        {
            while (shards[shard].Copy.Store.UpdateIndexes(Definitions, maxEntries: 1024))
            {
            }
        }
    }
}
