using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage.ValueConversion;
using Microsoft.Extensions.Logging;

namespace Grid.EntityFrameworkCore.Admission;

/// <summary>Reports the problems of an entity store that do not keep its host from starting.</summary>
internal static partial class StartupWarnings
{
    public static void Log(ILoggerFactory loggers, string keyspace, IEntityType type, ContextVerdict context)
    {
        ILogger logger = loggers.CreateLogger("Grid.EntityFrameworkCore.Store");
        if (context.Problem is { } problem)
            LogRefusal(logger, keyspace, problem.Describe(type));
        else if (context.Unverified is { } code)
            LogUnverified(logger, keyspace, code);
        string[] columns =
            [.. type.WithNested().SelectMany(ModelMembers.StoredMembers).OfType<IProperty>()
                .Where(MayEncrypt).Select(ModelMembers.FullName)];
        if (columns.Length > 0)
            LogDecrypted(logger, keyspace, string.Join(", ", columns));
    }

    /// <summary>Any converter of the application's own that produces text or bytes can be a cipher.</summary>
    private static bool MayEncrypt(IProperty column) => column.GetValueConverter() is { } converter
        && (converter.ProviderClrType == typeof(string) || converter.ProviderClrType == typeof(byte[]))
        && (converter.GetType().IsApplicationCode() || converter.GetType().BaseType == typeof(ValueConverter));

    [LoggerMessage(EventId = 6601, Level = LogLevel.Warning, Message =
        "Keyspace '{Keyspace}' refuses calls: {Reason}.")]
    private static partial void LogRefusal(ILogger logger, string keyspace, string reason);

    [LoggerMessage(EventId = 6608, Level = LogLevel.Warning, Message =
        "Keyspace '{Keyspace}' uses {Code}. A silo runs that code without the caller's user, tenant and domain events, before the commit, "
        + "and possibly more than once. If that is harmless, call DeclareSafeForGrid. Otherwise, use AddGridEntityCache instead.")]
    private static partial void LogUnverified(ILogger logger, string keyspace, string code);

    [LoggerMessage(EventId = 6603, Level = LogLevel.Warning, Message =
        "Keyspace '{Keyspace}' holds {Columns} without their value converters. If those encrypt, the plain text is in Grid's memory, data "
        + "directories and backups. AddGridEntityCache keeps such columns encrypted.")]
    private static partial void LogDecrypted(ILogger logger, string keyspace, string columns);
}
