using Grid.Consensus;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Consensus;

public sealed class VoterLingerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_last_voter_waits_for_a_leaving_silo_to_mark_itself_dead_but_not_for_one_that_stays()
    {
        await using ListeningNode own = new(), other = new();
        RegisterNode voter = own.Start(null), member = other.Start(null, [own.Address]);
        await voter.JoinAsync(Cancellation);
        await member.JoinAsync(Cancellation);
        RegisterMembershipTable table = new(member);
        MembershipEntry row = new() { SiloAddress = SiloAddress.New(other.Endpoint, 1), Status = SiloStatus.Active, SiloName = "other", HostName = "" };
        Assert.True(await table.InsertRowAsync(row, (await table.ReadAllAsync(Cancellation)).Version.Next(), Cancellation));
        VoterLinger linger = new(voter, NullLogger<RegisterNode>.Instance) { MaxWait = Timeout.InfiniteTimeSpan };
        voter.IsLeaving = true;
        await linger.WaitAsync(Cancellation).WaitAsync(ListeningNode.Timeout, Cancellation);

        member.IsLeaving = true;
        using SemaphoreSlim polls = new(0);
        member.Peers.HandshakeReceived = _ => polls.Release();
        Task waiting = linger.WaitAsync(Cancellation);
        await polls.WaitAsync(Cancellation).WaitAsync(ListeningNode.Timeout, Cancellation);
        Assert.NotSame(waiting, await Task.WhenAny(waiting, polls.WaitAsync(Cancellation)));

        row.Status = SiloStatus.Dead;
        TableVersion next = (await table.ReadAllAsync(Cancellation)).Version.Next();
        Assert.True(await table.UpdateRowAsync(row, next.VersionEtag, next, Cancellation));
        await waiting.WaitAsync(ListeningNode.Timeout, Cancellation);
    }
}
