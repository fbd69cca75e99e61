using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>The application's services, and the contexts that use them.</summary>
public sealed partial class PlainRowTests
{
    private interface ISignature
    {
        string Sign();
    }

    private sealed class Clock(TimeProvider time)
    {
        public DateTimeOffset Now => time.GetUtcNow();
    }

    private sealed class ConstantSignature : ISignature
    {
        public string Sign() => "signed";
    }

    private sealed class TimedSignature(Clock clock) : ISignature
    {
        public string Sign() => $"signed at {clock.Now:O}";
    }

    private sealed class AmbientSignature : ISignature
    {
        public string Sign() => $"signed by {Tenant.Value}";
    }

    private sealed class CountingSignature(int count = 0) : ISignature
    {
        public string Sign() => $"signed {++count} times";
    }

    private sealed class CapturedSignature : ISignature
    {
        private readonly string? _user = Tenant.Value;

        public string Sign() => $"signed by {_user}";
    }

    private sealed class SigningOffice(DbContextOptions options, ISignature signature) : Office(options)
    {
        public override Task<int> SaveChangesAsync(CancellationToken cancellationToken = default)
        {
            foreach (EntityEntry<Note> note in ChangeTracker.Entries<Note>())
                note.Entity.Text = signature.Sign();
            return base.SaveChangesAsync(cancellationToken);
        }
    }

    private sealed class CachedOffice(DbContextOptions<CachedOffice> options) : Office(options);

    private sealed class UserOffice(DbContextOptions options) : Office(options)
    {
        public string? User { get; } = Tenant.Value;
    }

    private sealed class BranchOffice(DbContextOptions options, Caller caller) : Office(options)
    {
        private readonly string? _connection = caller.Connection;

        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder)
        {
            if (_connection is not null)
                optionsBuilder.UseNpgsql(_connection);
        }
    }
}
