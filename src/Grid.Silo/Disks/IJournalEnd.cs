namespace Grid.Silo.Disks;

/// <summary>Learns the outcome of the journal's last writes when the silo stops.</summary>
internal interface IJournalEnd
{
    /// <summary>Called before the copies are freed.</summary>
    /// <param name="isFlushed">False if the writer is still blocked on the disk.</param>
    Task OnEndedAsync(bool isFlushed);
}
