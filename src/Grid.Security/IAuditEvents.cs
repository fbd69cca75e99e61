namespace Grid.Security;

/// <summary>Shows destructive operations among the cluster's events. Implementations are thread-safe.</summary>
internal interface IAuditEvents
{
    void AddAudit(string text);
}
