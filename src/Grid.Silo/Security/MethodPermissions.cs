using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;

namespace Grid.Silo.Security;

/// <summary>Defines the permissions that each method of the client-facing grains requires.</summary>
internal static class MethodPermissions
{
    /// <summary>Returns whether a call continues an export or backup whose start is already in the audit log.</summary>
    public static bool IsNextPiece(IIncomingGrainCallContext call) => call.MethodName is nameof(IExportGrain.NextAsync);

    /// <summary>Returns the keyspace on which a call requires its permissions, or null if it requires them on the cluster.</summary>
    public static string? KeyspaceOf(IIncomingGrainCallContext call) => call.MethodName switch
    {
        _ when call.Request.GetInterfaceType() == typeof(IKeyspaceGrain) => call.TargetId.Key.ToString(),
        nameof(IIndexGrain.GetIndexesAsync) => call.Request.GetArgument(0) as string,
        _ => null,
    };

    /// <summary>Returns the permissions that a call requires, or null if clients may not make the call.</summary>
    public static GridRights? Of(IIncomingGrainCallContext call) => call.MethodName switch
    {
        nameof(IKeyspaceGrain.GetAsync) or nameof(IKeyspaceGrain.GetManyAsync) => GridRights.Read,
        nameof(IKeyspaceGrain.SetAsync) => call.Request.GetArgument(0) is SetRequest { ReturnExisting: true } ? GridRights.Read | GridRights.Write : GridRights.Write,
        nameof(IKeyspaceGrain.ExpireAsync) or nameof(IKeyspaceGrain.IncrementAsync) => GridRights.Write,
        nameof(IKeyspaceGrain.DeleteAsync) or nameof(IKeyspaceGrain.ClearAsync) => GridRights.Delete,
        nameof(IKeyspaceGrain.GetStatisticsAsync) => GridRights.View,

        nameof(IGridOperatorGrain.GetStatusAsync) or nameof(IGridOperatorGrain.GetEventsAsync) or nameof(IGridOperatorGrain.GetSamplesAsync) or nameof(IGridOperatorGrain.GetKeyspacesAsync)
            or nameof(IGridOperatorGrain.ExamineAsync) or nameof(IGridOperatorGrain.DigestAsync) or nameof(IGridOperatorGrain.PlanLossAsync) => GridRights.View,
        nameof(IGridOperatorGrain.MoveRecordsAsync) when call.Request.GetArgument(0) is false => GridRights.View,
        nameof(IGridOperatorGrain.DropReplicaAsync) or nameof(IGridOperatorGrain.SetDrainingAsync) or nameof(IGridOperatorGrain.MoveShardAsync) or nameof(IGridOperatorGrain.ReleaseShardAsync)
            or nameof(IGridOperatorGrain.AcceptLossAsync) or nameof(IGridOperatorGrain.MoveRecordsAsync) => GridRights.Administer,

        nameof(IGridOperatorGrain.OpenExportAsync) or nameof(IExportGrain.BeginAsync) or nameof(IExportGrain.NextAsync) => GridRights.Export,
        nameof(IUserGrain.GetUsersAsync) or nameof(IUserGrain.SetUserAsync) or nameof(IUserGrain.RemoveUserAsync) => GridRights.Administer,
        nameof(IKeyspaceSettingsGrain.GetKeyspaceSettingsAsync) or nameof(IIndexGrain.GetIndexesAsync) => GridRights.View,
        nameof(IKeyspaceSettingsGrain.SetKeyspaceSettingsAsync) or nameof(IIndexGrain.SetIndexAsync) => GridRights.Administer,
        _ => null,
    };
}
