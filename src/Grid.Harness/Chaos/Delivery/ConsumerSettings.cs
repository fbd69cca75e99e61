using System.Globalization;
using Grid.Client;
using Grid.Server;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;

namespace Grid.Harness.Chaos.Delivery;

/// <summary>Makes a silo of a chaos run consume events and jobs. It is an option of <see cref="ServeProcess"/>.</summary>
/// <param name="Silo">The silo's number.</param>
/// <param name="Durability">The durability of the streams and queues.</param>
/// <param name="Folder">The directory of the <see cref="DeliveryLog"/>.</param>
internal sealed record ConsumerSettings(int Silo, Durability Durability, string Folder)
{
    public const string OptionName = "--chaos-consumers";

    /// <summary>Reverses <see cref="ToString"/>.</summary>
    /// <exception cref="CommandException">The text is invalid.</exception>
    public static ConsumerSettings Parse(string text) =>
        text.Split(',', 3) is [var number, var name, var folder]
        && int.TryParse(number, CultureInfo.InvariantCulture, out int silo)
        && Enum.TryParse(name, out Durability durability)
            ? new ConsumerSettings(silo, durability, folder)
            : throw new CommandException(ExitCode.Usage, $"{OptionName}: '{text}' is invalid. Only 'grid chaos' uses this option.");

    public void AddTo(ISiloBuilder silo)
    {
        silo.Services.AddSingleton(_ => new DeliveryLog(Folder));
        silo.Services.AddSingleton(new ConsumerSignals(Folder));
        if (Silo > 0)
            silo.Services.PostConfigure<GrainTypeOptions>(static types => types.Classes.Remove(typeof(NewerChaosConsumer)));
        ChaosEvents.AddTo(silo, Durability);
        ChaosJobs.AddWorkers(silo.Services, Silo, Durability);
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Silo},{Durability},{Folder}");
}
