using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Silo.Operators;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests the outcome that a renewal reports when its response is lost.</summary>
public sealed class RenewalClientTests
{
    private static readonly HostPort Silo = new("a", 1);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_renewal_that_took_effect_succeeds() =>
        Assert.Null(await Create(null, Report(VoterStates.Votes)).RenewAsync(Silo, Ending));

    [Fact]
    public async Task A_renewal_that_cannot_be_confirmed_is_indeterminate()
    {
        await Assert.ThrowsAsync<GridIndeterminateException>(() => Create(null, Report(VoterStates.Away)).RenewAsync(Silo, Ending));
        await Assert.ThrowsAsync<GridIndeterminateException>(() => Create(null, null).RenewAsync(Silo, Ending));
    }

    [Fact]
    public async Task A_renewal_is_not_redirected_to_a_silo_that_the_operator_has_not_seen() =>
        Assert.Contains("b:1", await Create(new RenewalReport { Better = "b:1" }).RenewAsync(Silo, Ending), StringComparison.Ordinal);

    private static RenewalReport Report(string state) =>
        new() { Keepers = new RecordsStatus { Keepers = [new RecordKeeper { Address = "a:1", State = state }], Majority = 1 } };

    /// <param name="responses">The silo's responses in order. Null breaks the connection.</param>
    private static RenewalClient Create(params RenewalReport?[] responses)
    {
        Queue<RenewalReport?> left = new(responses);
        return new RenewalClient("test", ListeningNode.Timeout, (_, _, _) => left.Dequeue() is { } report
            ? Task.FromResult(JsonSerializer.SerializeToUtf8Bytes(report, RegisterJson.Default.RenewalReport))
            : throw new IOException("closed"));
    }
}
