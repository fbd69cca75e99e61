namespace Grid.Node.Primaries;

/// <content>Reports the outcomes of the items that the owner sends to replicas.</content>
internal sealed partial class ShardHost
{
    /// <summary>Follows an item until its link has accepted it. The owner calls this from its send methods.</summary>
    /// <param name="sending">Completes when the link has capacity for more items, and faults if the link has failed.</param>
    /// <param name="silo">The replica's silo.</param>
    /// <param name="attach">The link's attach number.</param>
    public void NoteSending(Task sending, string silo, long attach)
    {
        if (sending.IsCompletedSuccessfully)
            NoteSent(silo, attach);
        else
            _ = NoteSentLaterAsync(sending, silo, attach);
    }

    /// <summary>Ends a link on the next turn, because its stream has failed or the replica's silo has rejected its items.</summary>
    public void FailLink(string silo, long attach, string reason) =>
        Post(static (primary, link, now) => primary.OnLinkFailed(link.silo, link.attach, link.reason, now), (silo, attach, reason));

    private async Task NoteSentLaterAsync(Task sending, string silo, long attach)
    {
        try
        {
            await sending.ConfigureAwait(false);
            NoteSentLater(silo, attach);
        }
        catch (Exception failure)
        {
            FailLink(silo, attach, failure.Message);
        }
    }
}
